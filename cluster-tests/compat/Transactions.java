// The steps of test_transactional_clients.sh:  Transactions NAME SERVERS
// The code compiles against every client since 2.1.
import java.util.*;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.serialization.StringSerializer;

public class Transactions {
    static String name, servers;

    static Producer<String, String> connect() {
        Map<String, Object> config = Map.of("bootstrap.servers", servers, "transactional.id", name);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        return producer;
    }

    static void write(Producer<String, String> producer, String value, long offset) throws Exception {
        producer.beginTransaction();
        for (int i = 0; i < 3; i++) producer.send(new ProducerRecord<>(name, i, null, value)).get();
        if (offset == 0) return;
        Object group = name; // all that 2.1 takes; 4.0 has removed that method
        if (!name.startsWith("java-2.1"))
            group = Class.forName("org.apache.kafka.clients.consumer.ConsumerGroupMetadata").getConstructor(String.class)
                .newInstance(name);
        Producer.class.getMethod("sendOffsetsToTransaction", Map.class, group.getClass())
            .invoke(producer, Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(offset)), group);
    }

    public static void main(String[] args) throws Exception {
        name = args[0];
        servers = args[1];
        var first = connect();
        write(first, "first", 2);
        first.commitTransaction();
        write(first, "aborted", 4);
        first.abortTransaction();
        write(first, "fenced", 6);
        var second = connect();
        try {
            first.commitTransaction();
            throw new AssertionError("the fenced producer committed");
        } catch (ProducerFencedException expected) {
            write(second, "second", 0);
            second.commitTransaction();
        }
        var input = new Scanner(System.in);
        for (String value; !(value = input.nextLine()).isEmpty();) {
            write(second, value, 0);
            System.out.println(value);
            input.nextLine();
            second.commitTransaction();
            System.out.println("committed");
        }
    }
}
