// Counts the words of the topic "words" into "counts", and exits once it has counted TOTAL words in all its runs:
//   WordCount SERVERS STATE_DIRECTORY TOTAL
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.processor.StateRestoreListener;

public class WordCount {
    public static void main(String[] args) throws Exception {
        Properties config = new Properties();
        config.putAll(Map.of("application.id", "count", "bootstrap.servers", args[0], "state.dir", args[1],
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            "replication.factor", 3, "commit.interval.ms", 200, "consumer.session.timeout.ms", 10000));
        Map<String, Long> counts = new ConcurrentHashMap<>();
        CompletableFuture<Void> done = new CompletableFuture<>();
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("words").groupBy((key, word) -> word).count().toStream().peek((word, count) -> {
            counts.put(word, count);
            if (counts.values().stream().mapToLong(n -> n).sum() >= Long.parseLong(args[2])) done.complete(null);
        }).mapValues(count -> count.toString()).to("counts");

        AtomicLong restored = new AtomicLong();
        try (KafkaStreams streams = new KafkaStreams(builder.build(), config)) {
            streams.setGlobalStateRestoreListener(new StateRestoreListener() {
                public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}
                public void onBatchRestored(TopicPartition partition, String store, long end, long count) {}
                public void onRestoreEnd(TopicPartition partition, String store, long total) { restored.addAndGet(total); }
            });
            streams.start();
            done.get(240, TimeUnit.SECONDS);
        }
        System.out.println("restored " + restored);
    }
}
