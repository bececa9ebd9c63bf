<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars of Nacos 1.4.1, without its console. Nacos's own group has no server on Maven Central, so this is the build of a third party. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>muster.compat</groupId>
  <artifactId>nacos</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>com.google.protobuf</groupId>
        <artifactId>protobuf-java</artifactId>
        <version>3.8.0</version>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>com.pig4cloud.nacos</groupId>
      <artifactId>nacos-naming</artifactId>
      <version>1.4.1</version>
    </dependency>
    <dependency>
      <groupId>com.pig4cloud.nacos</groupId>
      <artifactId>nacos-config</artifactId>
      <version>1.4.1</version>
    </dependency>
  </dependencies>
</project>
