import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.Network;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with the Testcontainers Kafka module, and uses it with Kafka's Java client. */
public class Containers {
    public static void main(String[] args) throws Exception {
        var image = DockerImageName.parse("stele-kafka").asCompatibleSubstituteFor("apache/kafka");
        try (var kafka = new KafkaContainer(image)) {
            kafka.start();
            use("KafkaContainer", kafka.getBootstrapServers(), kafka.getEnvMap().get("CLUSTER_ID"));
        }
        try (var network = Network.newNetwork();
                var kafka = new KafkaContainer(image).withNetwork(network).withListener("kafka:19092")) {
            kafka.start();
            use("KafkaContainer in a network", kafka.getBootstrapServers(), kafka.getEnvMap().get("CLUSTER_ID"));
            var list = kafka.execInContainer("/opt/kafka/bin/kafka-topics.sh", "--bootstrap-server", "kafka:19092", "--list");
            check(list.getStdout().lines().anyMatch("orders"::equals), "kafka-topics.sh says " + list);
        }
        try (var kafka = new ConfluentKafkaContainer(image.asCompatibleSubstituteFor("confluentinc/cp-kafka"))) {
            kafka.start();
            use("ConfluentKafkaContainer", kafka.getBootstrapServers(), kafka.getEnvMap().get("CLUSTER_ID"));
        }
    }

    static void use(String name, String servers, String clusterId) throws Exception {
        Map<String, Object> common = Map.of("bootstrap.servers", servers);
        try (var admin = Admin.create(common)) {
            check(admin.describeCluster().clusterId().get().equals(clusterId), "the cluster id is not CLUSTER_ID");
            admin.createTopics(List.of(new NewTopic("orders", 3, (short) 1))).all().get();
        }
        try (var producer = new KafkaProducer<>(common, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("orders", "hello")).get();
        }
        Map<String, Object> group = Map.of("bootstrap.servers", servers, "group.id", "g", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer())) {
            long start = System.nanoTime();
            consumer.subscribe(List.of("orders"));
            var records = consumer.poll(Duration.ofMinutes(1));
            check(records.count() == 1 && records.iterator().next().value().equals("hello"), "the record is not read");
            System.out.printf("Java, %s: first group read in %d ms%n", name, (System.nanoTime() - start) / 1000000);
        }
    }

    static void check(boolean holds, String otherwise) {
        if (!holds) throw new AssertionError(otherwise);
    }
}
