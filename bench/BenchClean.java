// Kafka's cleaner for bench_clean. Reads lines "MAP-BYTES SEGMENT-BYTES DIRECTORY", cleans that log once, and prints the
// wall and CPU seconds of the pass. Opening the log, allocating the map and deleting old segments are not timed.
import com.sun.management.OperatingSystemMXBean;
import java.io.BufferedReader;
import java.io.File;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.util.KafkaScheduler;
import org.apache.kafka.storage.internals.log.*;
import org.apache.kafka.storage.internals.utils.Throttler;
import org.apache.kafka.storage.log.metrics.BrokerTopicStats;

public class BenchClean {
  static final int IO_BUFFER_BYTES = 1 << 20; // each, for reading and for writing, as Stele has

  public static void main(String[] args) throws Exception {
    var system = (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    var throttler = new Throttler(Double.MAX_VALUE, 300, "cleaner-io", "bytes", Time.SYSTEM);
    var cleaners = new HashMap<Integer, Cleaner>();
    var in = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = in.readLine()) != null; ) {
      String[] words = line.split(" ", 3);
      int mapBytes = Integer.parseInt(words[0]);
      if (!cleaners.containsKey(mapBytes))
        cleaners.put(mapBytes, new Cleaner(0, new SkimpyOffsetMap(mapBytes), IO_BUFFER_BYTES, 2 * IO_BUFFER_BYTES, 0.9,
            throttler, Time.SYSTEM, partition -> {}));
      var scheduler = new KafkaScheduler(1);
      scheduler.startup();
      var config = new LogConfig(Map.of("cleanup.policy", "compact", "segment.bytes", words[1]));
      var log = UnifiedLog.create(new File(words[2]), config, 0, 0, scheduler, new BrokerTopicStats(), Time.SYSTEM,
          300000, new ProducerStateManagerConfig(86400000, false), 600000, new LogDirFailureChannel(1), true,
          Optional.empty());
      log.updateHighWatermark(log.logEndOffset());
      var work = new LogToClean(log, 0, log.activeSegment().baseOffset(), false);
      long wall = System.nanoTime(), cpu = system.getProcessCpuTime();
      cleaners.get(mapBytes).clean(work);
      String result = (System.nanoTime() - wall) / 1e9 + " " + (system.getProcessCpuTime() - cpu) / 1e9;
      scheduler.shutdown();
      log.close();
      System.out.println(result);
    }
  }
}
