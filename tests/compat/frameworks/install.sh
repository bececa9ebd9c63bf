# Sourced by ../install.sh: the jars of Sentinel and Seata, and the program that uses them.
# shellcheck shell=bash disable=SC2154 # ../install.sh sets $cache

install_frameworks() {
  need java javac mvn
  eureka_jars frameworks frameworks/pom.xml
  if ! fresh frameworks frameworks/pom.xml frameworks/Frameworks.java; then
    rm -rf "${cache:?}/frameworks/classes"
    mkdir -p "$cache/frameworks/classes"
    javac --release 25 -parameters -proc:none -cp "$cache/frameworks/lib/*" -d "$cache/frameworks/classes" frameworks/Frameworks.java
    stamp frameworks
  fi
}
