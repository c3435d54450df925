import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A worker as docs/share-groups.md advises: RenewingWorker BOOTSTRAP JOBS. A record's value is how many milliseconds its
 * job takes. Prints the offset and the delivery count when a job starts.
 */
public class RenewingWorker {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> configs = Map.of("bootstrap.servers", args[0], "group.id", "workers",
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", "record_limit", "max.poll.records", 1);
        try (var consumer = new KafkaShareConsumer<>(configs, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("jobs"));
            String running = "";
            long endMs = 0;
            for (int left = Integer.parseInt(args[1]); left > 0;) {
                for (var record : consumer.poll(Duration.ofMillis(500))) {
                    String delivery = record.offset() + " " + record.deliveryCount().orElseThrow();
                    if (!delivery.equals(running)) {
                        running = delivery;
                        endMs = System.currentTimeMillis() + Long.parseLong(record.value());
                        System.out.println(delivery);
                    }
                    boolean isDone = System.currentTimeMillis() >= endMs;
                    if (isDone) left--;
                    else Thread.sleep(300);
                    consumer.acknowledge(record, isDone ? AcknowledgeType.ACCEPT : AcknowledgeType.RENEW);
                    consumer.commitSync();
                }
            }
        }
    }
}
