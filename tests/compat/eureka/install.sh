# Sourced by ../install.sh: the jars of Spring Cloud's Eureka client and server, whose applications are those of ../spring, and of
# Netflix's own client.
# shellcheck shell=bash

# eureka_jars NAME POM
eureka_jars() {
  fresh "$1-lib" "$2" && return
  rm -rf "${cache:?}/$1/lib"
  mvn --batch-mode --quiet -f "$2" -Dmaven.repo.local="$cache/m2" dependency:copy-dependencies -DincludeScope=runtime \
    -DoutputDirectory="$cache/$1/lib"
  stamp "$1-lib"
}

# install_eureka_spring NAME POM JAVA_RELEASE
install_eureka_spring() {
  need java javac mvn
  # Brings the applications with Nacos's client, and the class Report.
  install_spring
  eureka_jars "$1" "$2"
  local sources=("$cache/spring/src/Report.java" eureka/src/*.java)
  for name in Apps Consumer Play Provider Registry; do sources+=("spring/src/$name.java"); done
  if ! fresh "$1" "$2" "${sources[@]}"; then
    rm -rf "${cache:?}/$1/classes"
    mkdir -p "$cache/$1/classes"
    javac --release "$3" -parameters -Xlint:all -Xlint:-classfile -Xlint:-processing -cp "$cache/$1/lib/*" -d "$cache/$1/classes" \
      "${sources[@]}"
    stamp "$1"
  fi
}

# install_eureka_netflix VERSION
install_eureka_netflix() {
  need java javac mvn
  local name=eureka-netflix-$1 pom=eureka/pom-netflix-$1.xml sources=(java/src/Report.java eureka/netflix/Netflix.java)
  eureka_jars "$name" "$pom"
  if ! fresh "$name" "$pom" "${sources[@]}"; then
    rm -rf "${cache:?}/$name/classes"
    mkdir -p "$cache/$name/classes"
    javac --release 25 -Xlint:all -Xlint:-classfile -Xlint:-processing -cp "$cache/$name/lib/*" -d "$cache/$name/classes" "${sources[@]}"
    stamp "$name"
  fi
}

install_eureka_server() {
  need java javac mvn
  eureka_jars eureka-server eureka/pom-server.xml
  if ! fresh eureka-server eureka/pom-server.xml eureka/server/*.java; then
    rm -rf "$cache/eureka-server/classes"
    mkdir -p "$cache/eureka-server/classes"
    # Spring 5 cannot read classes of Java 25.
    javac --release 17 -Xlint:all -Xlint:-classfile -Xlint:-processing -cp "$cache/eureka-server/lib/*" -d "$cache/eureka-server/classes" \
      eureka/server/*.java
    stamp eureka-server
  fi
}
