<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>muster.compat</groupId>
    <artifactId>compat-java2</artifactId>
    <version>1</version>
    <relativePath>pom.xml</relativePath>
  </parent>
  <artifactId>compat-java2-maintainer</artifactId>
  <packaging>pom</packaging>

  <dependencies>
    <dependency>
      <groupId>com.alibaba.nacos</groupId>
      <artifactId>nacos-client</artifactId>
      <version>3.2.1-2026.03.30</version>
    </dependency>
    <!-- nacos-client carries its own copies of these two, with gRPC renamed inside: a second copy may shadow the first. -->
    <dependency>
      <groupId>com.alibaba.nacos</groupId>
      <artifactId>nacos-maintainer-client</artifactId>
      <version>3.2.1-2026.03.30</version>
      <exclusions>
        <exclusion>
          <groupId>com.alibaba.nacos</groupId>
          <artifactId>nacos-api</artifactId>
        </exclusion>
        <exclusion>
          <groupId>com.alibaba.nacos</groupId>
          <artifactId>nacos-common</artifactId>
        </exclusion>
        <exclusion>
          <groupId>com.alibaba.nacos</groupId>
          <artifactId>nacos-client-basic</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
