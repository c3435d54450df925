// A source connector that writes the numbers from its stored offset up to the config "last" to the topic "numbers".
// If it defines the transactions, it commits after each multiple of 100.
import java.util.*;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.*;

public class Counter extends SourceConnector {
    private Map<String, String> config;

    public String version() { return "1"; }
    public ConfigDef config() { return new ConfigDef(); }
    public void start(Map<String, String> config) { this.config = config; }
    public Class<? extends Task> taskClass() { return Counting.class; }
    public List<Map<String, String>> taskConfigs(int maxTasks) { return List.of(config); }
    public void stop() {}
    public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> config) { return ExactlyOnceSupport.SUPPORTED; }

    public ConnectorTransactionBoundaries canDefineTransactionBoundaries(Map<String, String> config) {
        return ConnectorTransactionBoundaries.SUPPORTED;
    }

    public static class Counting extends SourceTask {
        private static final Map<String, String> PARTITION = Map.of("name", "counter");
        private long at, last;

        public String version() { return "1"; }
        public void stop() {}

        public void start(Map<String, String> config) {
            Map<String, Object> offset = context.offsetStorageReader().offset(PARTITION);
            at = offset == null ? 0 : (Long) offset.get("at");
            last = Long.parseLong(config.get("last"));
        }

        public List<SourceRecord> poll() throws InterruptedException {
            if (at == last) {
                Thread.sleep(100);
                return null;
            }
            at++;
            if (at % 100 == 0 && context.transactionContext() != null) context.transactionContext().commitTransaction();
            return List.of(new SourceRecord(PARTITION, Map.of("at", at), "numbers", Schema.STRING_SCHEMA, "" + at));
        }
    }
}
