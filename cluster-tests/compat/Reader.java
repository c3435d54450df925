// Prints the records of partition 0 of each topic, for test_log_shapes.sh:  Reader SERVERS TOPIC...
// It prints nothing until its positions have reached the end offsets, as Kafka Streams and Connect wait for that.
// The code compiles against every client since 2.1.
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Reader {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "none",
            "enable.auto.commit", "false", "isolation.level", "read_committed");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        List<TopicPartition> partitions = new ArrayList<>();
        for (int i = 1; i < args.length; i++) partitions.add(new TopicPartition(args[i], 0));
        consumer.assign(partitions);
        consumer.seekToBeginning(partitions);
        var ends = consumer.endOffsets(partitions);
        var lines = new StringBuilder();
        while (true) {
            for (var one : consumer.poll(Duration.ofMillis(200)))
                lines.append(one.topic() + " " + one.offset() + " " + one.key() + " " + one.value() + "\n");
            if (partitions.stream().anyMatch(one -> consumer.position(one) < ends.get(one))) continue;
            System.out.print(lines);
            System.out.flush();
            lines.setLength(0);
        }
    }
}
