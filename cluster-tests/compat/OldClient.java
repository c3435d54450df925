// An older Java client works while a node is killed:  OldClient NAME SERVERS NODE_PID
// It creates a topic, produces with every codec, consumes and commits in a group, and kills the node. It then produces
// again, and the same consumer has to get every record. The code compiles against every client since 2.1.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class OldClient {
    static String name, servers;

    static Map<String, Object> config(String... pairs) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", servers));
        for (int i = 0; i < pairs.length; i += 2) config.put(pairs[i], pairs[i + 1]);
        return config;
    }

    static KafkaConsumer<String, String> consumer(String... pairs) {
        Map<String, Object> config = config(pairs);
        config.put("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    static void produce(String codec, int first) throws Exception {
        Map<String, Object> config = config("compression.type", codec, "enable.idempotence", "true", "linger.ms", "20");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            List<Future<?>> sent = new ArrayList<>();
            for (int i = first; i < first + 100; i++)
                sent.add(producer.send(new ProducerRecord<>(name, i % 3, null, String.format("%0200d", i))));
            for (Future<?> one : sent) one.get();
        }
    }

    static void check(boolean holds, String what) {
        if (!holds) throw new AssertionError(what);
    }

    public static void main(String[] args) throws Exception {
        name = args[0];
        servers = args[1];
        AdminClient admin = AdminClient.create(config());
        admin.createTopics(List.of(new NewTopic(name, 3, (short) 3))).all().get();
        Set<String> seen = new HashSet<>();
        try (var consumer = consumer("group.id", name)) {
            consumer.subscribe(List.of(name));
            for (int count = 0; count < 1000; ) {
                if (count > 0) ProcessHandle.of(Long.parseLong(args[2])).get().destroyForcibly();
                for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
                    produce(codec, count);
                    count += 100;
                }
                while (seen.size() < count) consumer.poll(Duration.ofMillis(200)).forEach(one -> seen.add(one.value()));
                consumer.commitSync();
            }
        }
        try (var alone = consumer()) { // before 2.2, it has the empty group id
            alone.assign(List.of(new TopicPartition(name, 0)));
            while (alone.poll(Duration.ofMillis(200)).isEmpty()) continue;
        }
        var anonymous = admin.listConsumerGroupOffsets("__no_group_id").partitionsToOffsetAndMetadata().get();
        check(anonymous.containsKey(new TopicPartition(name, 0)) == name.startsWith("java-2.1"), "the empty group id");
        var offsets = admin.listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata().get().values();
        check(offsets.stream().mapToLong(OffsetAndMetadata::offset).sum() == 1000, "committed offsets");
        check(admin.describeConsumerGroups(List.of(name)).all().get().get(name).members().isEmpty(), "members");
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, name);
        check(admin.describeConfigs(List.of(topic)).all().get().get(topic).get("cleanup.policy") != null, "configs");
        admin.deleteConsumerGroups(List.of(name)).all().get();
        admin.deleteTopics(List.of(name)).all().get();
        admin.close();
        System.out.println(name + ": " + seen.size() + " records");
    }
}
