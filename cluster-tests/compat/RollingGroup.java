// A rolling change of the group protocol: RollingGroup SERVERS TOPIC eager|cooperative static|dynamic COORDINATOR_PID
// No partition may have two owners or be lost, and every record must be read exactly once.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.*;

public class RollingGroup {
    static final int MEMBERS = 3, PARTITIONS = 6;
    static final Map<TopicPartition, Member> owners = new ConcurrentHashMap<>();
    static final Set<Integer> read = ConcurrentHashMap.newKeySet();
    static String servers, topic;
    static boolean isCooperative, isStatic;

    static void fail(Object why) {
        System.err.println("failed: " + why);
        if (why instanceof Throwable thrown) thrown.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static class Member extends Thread implements ConsumerRebalanceListener {
        final KafkaConsumer<Integer, Integer> consumer;
        // commitSync() without offsets leaves out a partition while the client validates its position at a new leader.
        final Map<TopicPartition, OffsetAndMetadata> uncommitted = new HashMap<>();
        volatile boolean isStopping;

        Member(int number, String protocol) {
            Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", servers, "group.id", topic,
                "group.protocol", protocol, "auto.offset.reset", "earliest", "enable.auto.commit", false));
            if (isStatic) config.put("group.instance.id", "member-" + number);
            if (protocol.equals("classic")) {
                config.put("heartbeat.interval.ms", 500);
                config.put("partition.assignment.strategy",
                    List.of(isCooperative ? CooperativeStickyAssignor.class : RangeAssignor.class));
            }
            consumer = new KafkaConsumer<>(config, new IntegerDeserializer(), new IntegerDeserializer());
            start();
        }

        public void run() {
            consumer.subscribe(List.of(topic), this);
            while (!isStopping || isRebalancing()) {
                var records = consumer.poll(Duration.ofMillis(100));
                for (var record : records)
                    if (!read.add(record.value())) fail("record " + record.value() + " was read twice");
                uncommitted.putAll(records.nextOffsets());
            }
            consumer.close();
        }

        // A cooperative member keeps its partitions during a rebalance, and the group can be stable before the member
        // knows. If it is closed then, the client reports them as lost. Only poll() begins a rebalance, and only a
        // commit tells of one. This one changes no offset, so the commit in onPartitionsRevoked is still needed.
        boolean isRebalancing() {
            var offsets = new HashMap<>(consumer.committed(consumer.assignment()));
            for (var partition : consumer.assignment()) offsets.putIfAbsent(partition, new OffsetAndMetadata(0));
            try {
                consumer.commitSync(offsets);
                return false;
            } catch (RebalanceInProgressException thrown) {
                return true;
            }
        }

        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            for (var partition : partitions)
                if (owners.put(partition, this) != null) fail(partition + " has two owners");
        }

        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            try {
                consumer.commitSync(uncommitted);
            } catch (KafkaException thrown) {
                fail(thrown);
            }
            uncommitted.clear();
            partitions.forEach(owners::remove);
        }

        public void onPartitionsLost(Collection<TopicPartition> partitions) {
            fail(partitions + " were lost");
        }
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        for (long end = System.nanoTime() + 120_000_000_000L; !condition.call(); Thread.sleep(100))
            if (System.nanoTime() > end) fail("timed out: " + what);
    }

    static boolean isSettled(Admin admin, Member[] members, int upgraded) throws Exception {
        ConsumerGroupDescription group;
        try {
            var options = new DescribeConsumerGroupsOptions().timeoutMs(5000);
            group = admin.describeConsumerGroups(List.of(topic), options).all().get().get(topic);
        } catch (ExecutionException thrown) {
            // The type can change between the client's two requests. And if the killed coordinator leaves the metadata
            // just after the client has looked it up, the call waits for that node until it times out.
            if (thrown.getCause() instanceof GroupIdNotFoundException || thrown.getCause() instanceof TimeoutException)
                return false;
            throw thrown;
        }
        return group.groupState() == GroupState.STABLE
            && group.members().size() == MEMBERS
            && group.type() == (upgraded > 0 ? GroupType.CONSUMER : GroupType.CLASSIC)
            && group.members().stream().filter(member -> member.upgraded().orElse(false)).count() == upgraded
            && Arrays.stream(members).allMatch(it -> Collections.frequency(owners.values(), it) == PARTITIONS / MEMBERS);
    }

    public static void main(String[] args) throws Exception {
        servers = args[0];
        topic = args[1];
        isCooperative = args[2].equals("cooperative");
        isStatic = args[3].equals("static");
        Thread.setDefaultUncaughtExceptionHandler((thread, thrown) -> fail(thrown));
        Map<String, Object> config = Map.of("bootstrap.servers", servers);
        var admin = Admin.create(config);
        var producer = new KafkaProducer<>(config, new IntegerSerializer(), new IntegerSerializer());
        var sent = new AtomicInteger();
        var ticker = Executors.newSingleThreadScheduledExecutor();
        ticker.scheduleWithFixedDelay(
            () -> producer.send(new ProducerRecord<>(topic, sent.get() % PARTITIONS, null, sent.getAndIncrement())), 0,
            10, TimeUnit.MILLISECONDS);

        var members = new Member[MEMBERS];
        for (int i = 0; i < MEMBERS; i++) members[i] = new Member(i, "classic");
        await("the first assignment", () -> !owners.isEmpty() && isSettled(admin, members, 0));
        for (int restart = 0; restart < 2 * MEMBERS; restart++) {
            int number = restart % MEMBERS, upgraded = MEMBERS - Math.abs(restart + 1 - MEMBERS);
            members[number].isStopping = true;
            members[number].join();
            members[number] = new Member(number, restart < MEMBERS ? "consumer" : "classic");
            await("restart " + restart, () -> isSettled(admin, members, upgraded));
            if (restart == 0) ProcessHandle.of(Long.parseLong(args[4])).orElseThrow().destroyForcibly();
        }
        ticker.shutdown();
        ticker.awaitTermination(1, TimeUnit.MINUTES);
        producer.close();
        await("all records", () -> read.size() == sent.get());
        System.out.println(topic + ": " + sent + " records, each read once");
        System.exit(0);
    }
}
