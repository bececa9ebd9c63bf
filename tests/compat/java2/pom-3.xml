<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>muster.compat</groupId>
    <artifactId>compat-java2</artifactId>
    <version>1</version>
    <relativePath>pom.xml</relativePath>
  </parent>
  <artifactId>compat-java2-3</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>com.alibaba.nacos</groupId>
      <artifactId>nacos-client</artifactId>
      <version>3.3.1</version>
      <exclusions>
        <!-- The tests do not log with Logback. -->
        <exclusion>
          <groupId>com.alibaba.nacos</groupId>
          <artifactId>nacos-logback-adapter-12</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
