# Sourced by ../install.sh, whose words it uses: Spring Boot's loader of YAML, for the tests of muster-config-files.
# shellcheck shell=bash

install_yaml() {
  need java mvn
  fresh yaml yaml/pom.xml && return
  rm -rf "${cache:?}/yaml"
  mvn --batch-mode --quiet -f yaml/pom.xml -Dmaven.repo.local="$cache/m2" dependency:copy-dependencies \
    -DincludeScope=runtime -DoutputDirectory="$cache/yaml/lib"
  stamp yaml
}
