<?xml version="1.0" encoding="UTF-8"?>
<!-- What the three poms beside it share: each names a client and fetches it; the sources beside this file are compiled by javac alone (install.sh). -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>muster.compat</groupId>
  <artifactId>compat-java2</artifactId>
  <version>1</version>
  <packaging>pom</packaging>

  <!-- The clients say what they do, and why they cannot, to slf4j alone; nobody reads it here. -->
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
