<?xml version="1.0" encoding="UTF-8"?>
<!-- Builds the SDK and the starter together. It is not published. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>

  <groupId>hapax</groupId>
  <artifactId>hapax-all</artifactId>
  <version>0</version>
  <packaging>pom</packaging>

  <modules>
    <module>..</module>
    <module>../starter</module>
  </modules>

  <build>
    <plugins>
      <plugin>
        <artifactId>maven-install-plugin</artifactId>
        <version>3.2.0</version>
        <configuration><skip>true</skip></configuration>
      </plugin>
    </plugins>
  </build>
</project>
