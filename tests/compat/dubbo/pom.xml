<?xml version="1.0" encoding="UTF-8"?>
<!-- What the poms beside it share. Each names one version of Dubbo; install.sh fetches its jars and compiles the sources beside this file. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>muster.compat</groupId>
  <artifactId>compat-dubbo</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <!-- Dubbo and the Nacos client log to slf4j, and the programs report failures themselves. -->
  <dependencies>
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-nop</artifactId>
      <version>2.0.20</version>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
      </plugin>
    </plugins>
  </build>
</project>
