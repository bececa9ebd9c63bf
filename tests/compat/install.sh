#!/usr/bin/env bash
# Installs what a client program needs into tests/compat/.cache: `install.sh NAME ...`, names as in the last lines. Without a
# name it installs all.
# Versions are pinned beside each program. What is there already, for the same pins and sources, is left alone.
set -euo pipefail
cd "$(dirname "$0")"
here=$PWD
cache=$here/.cache
mkdir -p "$cache"

need() {
  for tool in "$@"; do
    command -v "$tool" > /dev/null || { echo "install.sh: $tool is not installed, and this client needs it" >&2; exit 1; }
  done
}

# fresh NAME FILE...: is what NAME's stamp says of these files still so? Sets $now for `stamp`.
fresh() {
  local name=$1
  shift
  now=$(cat "$@" | sha256sum)
  [ "$(cat "$cache/$name.stamp" 2> /dev/null)" = "$now" ]
}

stamp() { echo "$now" > "$cache/$1.stamp"; }

# install_node NAME FOLDER: the modules that the folder pins
install_node() {
  need node npm
  fresh "$1" "$2/package.json" "$2/package-lock.json" && return
  mkdir -p "$cache/$1"
  cp "$2/package.json" "$2/package-lock.json" "$cache/$1/"
  (cd "$cache/$1" && npm ci --ignore-scripts --no-bin-links --no-audit --no-fund)
  stamp "$1"
}

install_java() {
  need java javac mvn
  if ! fresh java-lib java/pom.xml; then
    rm -rf "$cache/java/lib"
    mvn --batch-mode --quiet -f java/pom.xml -Dmaven.repo.local="$cache/m2" dependency:copy-dependencies \
      -DincludeScope=runtime -DoutputDirectory="$cache/java/lib"
    stamp java-lib
  fi
  if ! fresh java java/pom.xml java/src/*.java; then
    rm -rf "$cache/java/classes"
    mkdir -p "$cache/java/classes"
    javac --release 25 -Xlint:all -cp "$cache/java/lib/*" -d "$cache/java/classes" java/src/*.java
    stamp java
  fi
}

# install_python NAME REQUIREMENTS [VERSION]: into a virtual environment of that name. Another version of Python comes from conda-forge.
install_python() {
  need python3
  fresh "$1" "$2" && return
  rm -rf "${cache:?}/$1"
  if [ -n "${3-}" ]; then
    need micromamba
    micromamba create --quiet --yes --root-prefix "$cache/conda" --prefix "$cache/$1" --channel conda-forge "python=$3" pip
  else
    python3 -m venv "$cache/$1"
  fi
  "$cache/$1/bin/pip" install --quiet --requirement "$2"
  stamp "$1"
}

install_go() {
  need go
  fresh go go/go.mod go/go.sum go/*.go && return
  (cd go && GOPATH="$cache/go" GOFLAGS="-mod=readonly -modcacherw" GOTOOLCHAIN=local go build -o "$cache/go-client" .)
  stamp go
}

install_go2() {
  need go
  fresh go2 go2/go.mod go2/go.sum go2/*.go && return
  (cd go2 && GOPATH="$cache/go" GOFLAGS="-mod=readonly -modcacherw" GOTOOLCHAIN=local go build -o "$cache/go2-client" .)
  stamp go2
}

# The client takes TLS for every connection or for none, so there are two builds; they share what does not depend on it.
install_rust() {
  need cargo
  fresh rust rust/Cargo.toml rust/Cargo.lock rust/src/*.rs && return
  for feature in "" tls; do
    (cd rust && cargo build --quiet --locked ${feature:+--features $feature} --target-dir "$cache/rust")
    cp "$cache/rust/debug/compat-rust" "$cache/rust-client${feature:+-$feature}"
  done
  stamp rust
}

install_rust_recipe() {
  need cargo
  (cd rust && cargo build --quiet --locked --example recipe --features recipe --target-dir "$cache/rust")
}

install_zipkin() {
  need java mvn python3
  fresh zipkin zipkin/version && return
  rm -rf "$cache/zipkin"
  mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -Dmaven.repo.local="$cache/m2" \
    -Dartifact="io.zipkin:zipkin-server:$(cat zipkin/version):jar:exec" -Dmdep.stripVersion=true -DoutputDirectory="$cache/zipkin"
  stamp zipkin
}

# Has copies of its own of what the other clients for Zipkin use, because these can be installed at the same time.
install_zipkin_java() {
  need java javac mvn
  install_zipkin
  install_node zipkin-java/node zipkin
  # rotel has no build for a newer Python.
  install_python zipkin-java/python zipkin/requirements-chain.txt 3.13
  if ! fresh zipkin-java-lib zipkin/pom.xml; then
    rm -rf "$cache/zipkin-java/lib"
    mvn --batch-mode --quiet -f zipkin/pom.xml -Dmaven.repo.local="$cache/m2" dependency:copy-dependencies \
      -DincludeScope=runtime -DoutputDirectory="$cache/zipkin-java/lib"
    stamp zipkin-java-lib
  fi
  if ! fresh zipkin-java zipkin/pom.xml java/src/Report.java zipkin/src/*.java; then
    rm -rf "$cache/zipkin-java/classes"
    mkdir -p "$cache/zipkin-java/classes"
    javac --release 25 -Xlint:all -Xlint:-classfile -Xlint:-processing -cp "$cache/zipkin-java/lib/*" -d "$cache/zipkin-java/classes" \
      java/src/Report.java zipkin/src/*.java
    stamp zipkin-java
  fi
}

# What lies in a folder of its own and says itself how it is installed.
for own in collector dubbo eureka frameworks hoxton java2 migration nacos spring yaml; do
  # shellcheck source=/dev/null
  if [ -f "$own/install.sh" ]; then . "$own/install.sh"; fi
done

install_one() {
  case $1 in
    node) install_node node node ;;
    java) install_java ;;
    python) install_python python-0.1 python/requirements-0.1.txt ;;
    python-1.0) install_python python-1.0 python/requirements-1.0.txt ;;
    python-2) install_python python-2 python2/requirements-2.0.txt ;;
    python-3) install_python python-3 python2/requirements-3.2.txt ;;
    go) install_go ;;
    go2) install_go2 ;;
    rust) install_rust ;;
    rust-recipe) install_rust_recipe ;;
    java2) install_java2 ;;
    spring) install_spring ;;
    spring-shop) install_spring_shop ;;
    frameworks) install_frameworks ;;
    hoxton) install_hoxton ;;
    yaml) install_yaml ;;
    dubbo) install_dubbo 3.3 ;;
    dubbo-2.7) install_dubbo 2.7 ;;
    eureka-spring) install_eureka_spring eureka-spring eureka/pom.xml 25 ;;
    # Spring 5 cannot read classes of Java 25.
    eureka-spring-2021) install_eureka_spring eureka-spring-2021 eureka/pom-2021.xml 17 ;;
    eureka-server)
      install_eureka_spring eureka-spring eureka/pom.xml 25
      install_eureka_server
      ;;
    eureka-server-only) install_eureka_server ;;
    eureka-netflix-*) install_eureka_netflix "${1#eureka-netflix-}" ;;
    eureka-node) install_node eureka-node eureka ;;
    nacos-*) install_nacos "${1#nacos-}" ;;
    collector) install_collector ;;
    zipkin) install_zipkin ;;
    zipkin-java) install_zipkin_java ;;
    eureka-python) install_python eureka-python eureka/requirements.txt ;;
    zipkin-node) install_node zipkin-node zipkin ;;
    zipkin-python) install_python zipkin-python zipkin/requirements.txt ;;
    *) echo "install.sh: no client is called $1" >&2; return 1 ;;
  esac
}

all=(node java python python-1.0 python-2 python-3 go go2 rust java2 spring dubbo eureka-node eureka-python eureka-spring eureka-server
  hoxton yaml nacos-2.2.4 zipkin-node zipkin-python)
[ $# -gt 0 ] || set -- "${all[@]}"

# One lane a tool: some wait for the network while others compile, and no two share a repository of jars.
declare -A lanes=()
for name in "$@"; do
  case $name in
    dubbo* | java* | *spring* | frameworks | hoxton | yaml | eureka-server | zipkin | zipkin-java) lane=java ;;
    *python*) lane=python ;;
    go*) lane=go ;;
    eureka-netflix* | nacos-*) lane=java ;;
    *) lane=$name ;;
  esac
  lanes[$lane]+=" $name"
done
running=()
for lane in "${!lanes[@]}"; do
  # shellcheck disable=SC2086 # names are words
  (for name in ${lanes[$lane]}; do install_one "$name"; done) &
  running+=($!)
done
failed=0
for pid in "${running[@]}"; do wait "$pid" || failed=1; done
exit "$failed"
