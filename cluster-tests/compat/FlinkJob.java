// Writes the numbers from 0 to 999 exactly once to the topic NAMING, in one JVM:  FlinkJob SERVERS INCREMENTING|POOLING
// The job fails once between a checkpoint and its commit, and once right after a commit. Each time, Flink restores the
// checkpoint and commits its transactions from a new producer, without InitProducerId.
import java.io.IOException;
import java.util.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.sink2.*;
import org.apache.flink.api.connector.source.util.ratelimit.RateLimiterStrategy;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.connector.kafka.sink.*;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public class FlinkJob {
    static final AtomicInteger commits = new AtomicInteger(), failures = new AtomicInteger();

    record FailingCommitter(Committer<KafkaCommittable> real) implements Committer<KafkaCommittable> {
        public void commit(Collection<CommitRequest<KafkaCommittable>> requests) throws IOException, InterruptedException {
            int number = requests.isEmpty() ? 0 : commits.incrementAndGet();
            if (number == 3) fail("before the commit");
            real.commit(requests);
            if (number == 11) fail("after the commit");
        }

        static void fail(String when) throws IOException {
            failures.incrementAndGet();
            throw new IOException("planned failure " + when);
        }

        public void close() throws Exception { real.close(); }
    }

    // KafkaSink with a FailingCommitter.
    record FailingSink(KafkaSink<String> real)
        implements Sink<String>, SupportsWriterState<String, KafkaWriterState>, SupportsCommitter<KafkaCommittable> {
        public SinkWriter<String> createWriter(WriterInitContext context) throws IOException {
            return real.createWriter(context);
        }

        public StatefulSinkWriter<String, KafkaWriterState> restoreWriter(
            WriterInitContext context, Collection<KafkaWriterState> state) {
            return real.restoreWriter(context, state);
        }

        public SimpleVersionedSerializer<KafkaWriterState> getWriterStateSerializer() {
            return real.getWriterStateSerializer();
        }

        public Committer<KafkaCommittable> createCommitter(CommitterInitContext context) {
            return new FailingCommitter(real.createCommitter(context));
        }

        public SimpleVersionedSerializer<KafkaCommittable> getCommittableSerializer() {
            return real.getCommittableSerializer();
        }
    }

    public static void main(String[] args) throws Exception {
        var sink = KafkaSink.<String>builder().setBootstrapServers(args[0])
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix(args[1])
            .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[1]))
            .setProperty("transaction.timeout.ms", "900000") // the default is above transaction.max.timeout.ms
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder().setTopic(args[1])
                .setKeySerializationSchema(new SimpleStringSchema()).setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();
        var job = StreamExecutionEnvironment.createLocalEnvironment(2, Configuration.fromMap(Map.of(
            "restart-strategy.type", "fixed-delay", "restart-strategy.fixed-delay.attempts", "2",
            "restart-strategy.fixed-delay.delay", "100 ms", "execution.checkpointing.interval", "200 ms",
            "rest.bind-address", "127.0.0.1", "jobmanager.bind-host", "127.0.0.1", "taskmanager.bind-host", "127.0.0.1")));
        var numbers = new DataGeneratorSource<>(n -> "" + n, 1000, RateLimiterStrategy.perCheckpoint(50), Types.STRING);
        job.fromSource(numbers, WatermarkStrategy.noWatermarks(), "numbers").sinkTo(new FailingSink(sink));
        job.execute();
        if (failures.get() != 2) throw new AssertionError("the job failed " + failures + " times");
    }
}
