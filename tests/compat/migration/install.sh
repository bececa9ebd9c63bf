# Sourced by ../install.sh: the Spring application of the rehearsal.
# shellcheck shell=bash disable=SC2154 # ../install.sh sets $cache

install_spring_shop() {
  need java javac mvn
  eureka_jars spring-shop migration/pom.xml
  if ! fresh spring-shop migration/pom.xml migration/Shop.java; then
    rm -rf "${cache:?}/spring-shop/classes"
    mkdir -p "$cache/spring-shop/classes"
    # Spring 5 cannot read classes of Java 25.
    javac --release 11 -parameters -proc:none -cp "$cache/spring-shop/lib/*" -d "$cache/spring-shop/classes" migration/Shop.java
    stamp spring-shop
  fi
}
