// Counts the words of the topic "words" into "counts", and exits once it has counted TOTAL words in all its runs:
//   WordCount SERVERS STATE_DIRECTORY TOTAL
// With exactly_once_v2 in place of TOTAL, it writes every count and never exits. While the file STATE_DIRECTORY.hold
// exists, it stops in the middle of a transaction at a count that ends in 50, and prints "holding".
//
// With -Dreplace.threads=true, an error restarts the job's thread instead of ending the job. That is for a job on Kafka
// brokers that are killed: their failover can outlast the transaction, and Kafka's error for that is fatal to Streams.
import java.io.File;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.StateRestoreListener;

public class WordCount {
    public static void main(String[] args) throws Exception {
        Properties config = new Properties();
        config.putAll(Map.of("application.id", "count", "bootstrap.servers", args[0], "state.dir", args[1],
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            "replication.factor", 3, "commit.interval.ms", 200, "consumer.session.timeout.ms", 10000));
        if (args[2].equals("exactly_once_v2")) countExactlyOnce(config, new File(args[1] + ".hold"));
        else countUpTo(config, Long.parseLong(args[2]));
    }

    static void countExactlyOnce(Properties config, File hold) {
        config.putAll(Map.of("application.id", "exact", "processing.guarantee", "exactly_once_v2",
            "statestore.cache.max.bytes", 0));
        StreamsBuilder builder = new StreamsBuilder();
        var counts = builder.<String, String>stream("exact-words").groupBy((key, word) -> word).count().toStream();
        counts.mapValues(count -> count.toString()).to("exact-counts");
        counts.filter((word, count) -> count % 100 == 50 && hold.exists()).foreach((word, count) -> {
            System.out.println("holding");
            while (hold.exists()) LockSupport.parkNanos(20_000_000);
        });
        var streams = new KafkaStreams(builder.build(), config);
        if (Boolean.getBoolean("replace.threads"))
            streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
    }

    static void countUpTo(Properties config, long last) throws Exception {
        Map<String, Long> counts = new ConcurrentHashMap<>();
        CompletableFuture<Void> done = new CompletableFuture<>();
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("words").groupBy((key, word) -> word).count().toStream().peek((word, count) -> {
            counts.put(word, count);
            if (counts.values().stream().mapToLong(n -> n).sum() >= last) done.complete(null);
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
