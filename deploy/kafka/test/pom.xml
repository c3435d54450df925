<project xmlns="http://maven.apache.org/POM/4.0.0">
  <!-- The libraries of Containers.java; deploy/test_kafka_image.sh downloads them. -->
  <modelVersion>4.0.0</modelVersion>
  <groupId>test</groupId><artifactId>containers</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>2.0.20</version></dependency>
    <dependency><groupId>org.testcontainers</groupId><artifactId>testcontainers-kafka</artifactId><version>2.0.5</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>4.4.0</version></dependency>
  </dependencies>
</project>
