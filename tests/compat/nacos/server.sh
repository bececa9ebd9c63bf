#!/usr/bin/env bash
# Runs a real Nacos server in the foreground, standalone and only on 127.0.0.1:
#
#   server.sh VERSION PORT DIR [JAVA_OPTION ...]    for example -Dnacos.core.auth.enabled=true
#   server.sh VERSION                               only installs it
#
# DIR gets the data and the logs. Nacos also uses PORT - 1000, PORT + 1000 and PORT + 1001. The first run takes the jars from
# Maven Central, where they are builds of third parties. Needs a JDK and Maven.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
version=${1:-}
if [ ! -f "$here/pom-$version.xml" ] || [ $# -eq 2 ]; then
  versions=$(cd "$here" && printf '%s\n' pom-*.xml | sed 's/^pom-//; s/\.xml$//' | paste -sd ' ')
  echo "usage: server.sh VERSION [PORT DIR [JAVA_OPTION ...]]; the versions are $versions" >&2
  exit 2
fi
"$here/../install.sh" "nacos-$version"
[ $# -gt 1 ] || exit 0
port=$2
installed=$here/../.cache/nacos-$version
mkdir -p "$3/conf"
cd "$3"
shift 3
cp "$here/application.properties" conf/
# Java looks names up only in this file, unless the caller has name servers of its own.
echo "127.0.0.1 localhost $(hostname)" > hosts
names=(-Djdk.net.hosts.file=hosts)
[ -z "${NACOS_ASKS_DNS:-}" ] || names=()
opened=()
for package in lang lang.reflect net util; do opened+=("--add-opens=java.base/java.$package=ALL-UNNAMED"); done
# The heap is that of Nacos's own script for a standalone server.
exec java -Xms512m -Xmx512m -Xmn256m "${opened[@]}" -Djava.net.preferIPv4Stack=true "${names[@]}" \
  -Dnacos.standalone=true -Dnacos.home="$PWD" -Dserver.tomcat.basedir=tomcat -Dspring.config.additional-location=file:conf/ \
  -Dserver.port="$port" -Dnacos.server.main.port="$port" "$@" -cp "$installed/classes:$installed/lib/*" Server
