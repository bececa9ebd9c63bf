# Sourced by ../install.sh, which defines `need`, `fresh`, `stamp` and $cache. Each version of Dubbo has its own jars and classes.
# shellcheck shell=bash

# install_dubbo VERSION
install_dubbo() {
  need java javac mvn
  local pom=dubbo/pom-$1.xml out=$cache/dubbo/$1
  if ! fresh "dubbo-lib-$1" dubbo/pom.xml "$pom"; then
    rm -rf "$out/lib"
    mvn --batch-mode --quiet -f "$pom" -Dmaven.repo.local="$cache/m2" dependency:copy-dependencies \
      -DincludeScope=runtime -DoutputDirectory="$out/lib"
    stamp "dubbo-lib-$1"
  fi
  if ! fresh "dubbo-$1" dubbo/pom.xml "$pom" dubbo/src/*.java java/src/Report.java; then
    rm -rf "$out/classes"
    mkdir -p "$out/classes"
    javac --release 25 -Xlint:all -Xlint:-classfile -Xlint:-processing -Xlint:-try -cp "$out/lib/*" -d "$out/classes" \
      java/src/Report.java dubbo/src/*.java
    stamp "dubbo-$1"
  fi
}
