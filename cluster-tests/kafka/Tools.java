// Runs Kafka's command-line tools in one JVM, which saves a start for each:  Tools OUTPUT_FILE
// Each input line is a class in org.apache.kafka.tools and its arguments, separated by tabs. The tool's output goes to
// the file, and its exit status to standard output.
import java.io.*;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import org.apache.kafka.common.utils.internals.Exit;

public class Tools {
    static class Exited extends Error {}

    static volatile Integer status;

    public static void main(String[] args) throws Exception {
        PrintStream statuses = System.out;
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        Exit.setExitProcedure((code, message) -> {
            if (status == null) status = code; // some tools catch Exited, and exit again
            throw new Exited();
        });
        for (String line; (line = commands.readLine()) != null;) {
            String[] words = line.split("\t");
            status = null;
            try (PrintStream output = new PrintStream(args[0])) {
                System.setOut(output);
                System.setErr(output);
                try {
                    Class.forName("org.apache.kafka.tools." + words[0]).getMethod("main", String[].class)
                        .invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
                } catch (InvocationTargetException e) {
                    if (status == null) {
                        e.getCause().printStackTrace(output);
                        status = 1;
                    }
                }
            }
            statuses.println(status == null ? 0 : status);
        }
        Runtime.getRuntime().halt(0); // a tool that failed may have left threads
    }
}
