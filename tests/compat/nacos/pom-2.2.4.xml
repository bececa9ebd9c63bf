<?xml version="1.0" encoding="UTF-8"?>
<!-- The jars of Nacos 2.2.4, without its console. Nacos's own group has no server on Maven Central, so this is the build of a third party. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>muster.compat</groupId>
  <artifactId>nacos</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <dependencyManagement>
    <dependencies>
      <dependency>
        <groupId>org.springframework</groupId>
        <artifactId>spring-framework-bom</artifactId>
        <version>5.3.24</version>
        <type>pom</type>
        <scope>import</scope>
      </dependency>
    </dependencies>
  </dependencyManagement>

  <dependencies>
    <dependency>
      <groupId>io.springboot.nacos</groupId>
      <artifactId>nacos-naming</artifactId>
      <version>2.2.4</version>
    </dependency>
    <dependency>
      <groupId>io.springboot.nacos</groupId>
      <artifactId>nacos-config</artifactId>
      <version>2.2.4</version>
    </dependency>
    <dependency>
      <groupId>io.springboot.nacos</groupId>
      <artifactId>nacos-plugin-default-impl</artifactId>
      <version>2.2.4</version>
    </dependency>
    <dependency>
      <groupId>io.springboot.nacos</groupId>
      <artifactId>nacos-core</artifactId>
      <version>2.2.4</version>
      <classifier>sources</classifier>
    </dependency>
  </dependencies>
</project>
