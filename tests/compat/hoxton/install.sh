# Sourced by ../install.sh: the jars of Spring Cloud Hoxton, and the two applications.
# shellcheck shell=bash

install_hoxton() {
  need java javac mvn
  eureka_jars hoxton hoxton/pom.xml
  if ! fresh hoxton hoxton/pom.xml hoxton/src/*.java; then
    rm -rf "${cache:?}/hoxton/classes"
    mkdir -p "$cache/hoxton/classes"
    # Spring 5 cannot read classes of Java 25.
    javac --release 11 -parameters -proc:none -cp "$cache/hoxton/lib/*" -d "$cache/hoxton/classes" hoxton/src/*.java
    stamp hoxton
  fi
}
