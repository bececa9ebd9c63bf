# Sourced by ../install.sh: the real Nacos servers that server.sh runs.
# shellcheck shell=bash disable=SC2154 # ../install.sh sets $cache

# install_nacos VERSION
install_nacos() {
  need java javac jar mvn
  local name=nacos-$1 pom=nacos/pom-$1.xml sources=(nacos/Loopback.java nacos/src-"$1"/*.java)
  if ! fresh "$name-lib" "$pom"; then
    rm -rf "${cache:?}/$name/lib"
    mvn --batch-mode --quiet -f "$pom" -Dmaven.repo.local="$cache/m2" -DincludeScope=runtime -DoutputDirectory="$cache/$name/lib" \
      org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
    stamp "$name-lib"
  fi
  if ! fresh "$name" "$pom" "${sources[@]}"; then
    rm -rf "${cache:?}/$name/classes"
    mkdir -p "$cache/$name/classes"
    # Two libraries have classes of the same names. Nacos is compiled against those of Hessian 4, and this folder is searched first.
    (cd "$cache/$name/classes" && jar --extract --file ../lib/hessian-4.*.jar com)
    local patched=()
    if [ "$1" = 2.2.4 ]; then
      # This build has turned the line into a comment that creates the Raft groups, so nothing persistent can be written.
      patched=("$cache/$name/classes/com/alibaba/nacos/core/distributed/raft/JRaftProtocol.java")
      (cd "$cache/$name/classes" && jar --extract --file ../lib/nacos-core-*-sources.jar "${patched[0]#*/classes/}")
      sed -i 's|//\(raftServer.createMultiRaftGroup\)|\1|' "${patched[0]}"
    fi
    # Nacos 1 and 2 use Spring 5, which cannot read classes of Java 25.
    local release=25
    [[ $1 != [12].* ]] || release=11
    javac -sourcepath '' --release "$release" -proc:none -cp "$cache/$name/lib/*" -d "$cache/$name/classes" "${sources[@]}" "${patched[@]}"
    stamp "$name"
  fi
}
