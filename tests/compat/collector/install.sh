# shellcheck shell=bash disable=SC2154 # ../install.sh reads this file, and sets $cache
# SkyWalking's agents, OpenTelemetry's SDK for Python, and Zipkin's decoder.
install_collector() {
  need java javac mvn
  install_node collector/node collector
  install_python collector/python collector/requirements.txt
  fresh collector collector/jars collector/src/*.java && return
  local jar
  while read -r jar; do
    mvn --batch-mode --quiet org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -Dmaven.repo.local="$cache/m2" \
      -Dartifact="$jar" -Dmdep.stripVersion=true -DoutputDirectory="$cache/collector/lib" < /dev/null
  done < collector/jars
  javac --release 25 -proc:none -cp "$cache/collector/lib/*" -d "$cache/collector/classes" collector/src/*.java
  stamp collector
}
