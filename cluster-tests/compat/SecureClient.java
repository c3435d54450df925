// For each properties file: produces to topic t, reads the records back in a new group, and commits. It prints one line
// for each file: "ok", or the authentication error.
import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.UUID;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class SecureClient {
  static final int RECORDS = 300;

  static void roundTrip(Properties properties) {
    String id = UUID.randomUUID().toString();
    try (var producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer())) {
      producer.partitionsFor("t");
      for (int i = 0; i < RECORDS; i++) producer.send(new ProducerRecord<>("t", "key" + i, id));
    }
    properties.put("group.id", id);
    properties.put("auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("t"));
      for (int count = 0; count < RECORDS; ) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) count += id.equals(record.value()) ? 1 : 0;
      }
      consumer.commitSync();
    }
  }

  public static void main(String[] files) throws Exception {
    for (String file : files) {
      Properties properties = new Properties();
      try (var reader = new FileReader(file)) {
        properties.load(reader);
        roundTrip(properties);
        System.out.println("ok");
      } catch (AuthenticationException refusal) {
        System.out.println(refusal.getClass().getSimpleName() + ": " + refusal.getMessage());
      }
    }
  }
}
