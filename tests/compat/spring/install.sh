# Sourced by ../install.sh, whose words it uses: jars of one release train, the few sources compiled beside them.
# shellcheck shell=bash

install_spring() {
  need java javac mvn
  local name
  for name in spring spring-gateway; do
    local pom=spring/pom${name#spring}.xml
    if ! fresh "$name-lib" "$pom"; then
      rm -rf "${cache:?}/$name/lib"
      mvn --batch-mode --quiet -f "$pom" -Dmaven.repo.local="$cache/m2" dependency:copy-dependencies \
        -DincludeScope=runtime -DoutputDirectory="$cache/$name/lib"
      stamp "$name-lib"
    fi
  done
  if ! fresh spring spring/pom.xml spring/src/*.java java/src/Report.java; then
    rm -rf "$cache/spring/classes" "$cache/spring/src"
    mkdir -p "$cache/spring/classes" "$cache/spring/src"
    # Spring needs its beans in a package, and the report's words are those of the other Java programs.
    { echo 'package compat;'; cat java/src/Report.java; } > "$cache/spring/src/Report.java"
    javac --release 25 -parameters -Xlint:all -Xlint:-classfile -Xlint:-processing -cp "$cache/spring/lib/*" -d "$cache/spring/classes" \
      "$cache/spring/src/Report.java" spring/src/*.java
    stamp spring
  fi
}
