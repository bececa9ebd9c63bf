import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** An {@link App} in a process of its own. */
final class Running implements AutoCloseable {
    static final String NODES = System.getenv("COMPAT_NODES");
    /** Different for each program of a run, as their first port is. */
    static final String RUN = System.getenv("COMPAT_PORT") + "-" + System.getenv("COMPAT_RUN");
    /** The programs provide the same interfaces, so each has a namespace. */
    static final String NAMESPACE = "compat-dubbo-" + RUN;

    private final Process process;
    private final BufferedReader output;
    private final PrintStream input;
    /** From the start of Dubbo until all services were registered or referred to. */
    final double startedMs;

    /** Starts an application and waits until it is ready. The settings are those of Dubbo, such as {@code dubbo.registry.register=false}. */
    Running(String role, String name, int services, String... settings) throws Exception {
        List<String> words = new ArrayList<>(Arrays.asList(System.getProperty("java.home") + "/bin/java", "-Xmx192m", "-Xss512k",
                "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"),
                // Dubbo 2.7 was made for Java 8. It reads fields of these packages when it serializes.
                "--add-opens=java.base/java.lang=ALL-UNNAMED", "--add-opens=java.base/java.math=ALL-UNNAMED",
                // Dubbo and the Nacos client keep files there, and those of one application must not serve another.
                "-Duser.home=" + new File(System.getenv("COMPAT_LOGS"), "dubbo-" + name)));
        for (String setting : settings) {
            words.add("-D" + setting);
        }
        words.addAll(Arrays.asList("App", role, name, String.valueOf(services)));
        ProcessBuilder builder = new ProcessBuilder(words);
        String[] nodes = NODES.split(",", 2);
        builder.environment().put("DUBBO_REGISTRY", "nacos://" + nodes[0] + "?namespace=" + NAMESPACE
                + (nodes.length > 1 ? "&backup=" + nodes[1] : ""));
        builder.redirectError(new File(System.getenv("COMPAT_LOGS"), "dubbo-" + name + ".log"));
        process = builder.start();
        output = new BufferedReader(new InputStreamReader(process.getInputStream()));
        input = new PrintStream(process.getOutputStream(), true);
        startedMs = Double.parseDouble(next("ready "));
    }

    /** Calls a service, by its number from 1. */
    String call(int service) throws Exception {
        input.println(service);
        return next("said ");
    }

    /** Makes a running provider provide one more service. */
    void export(String service) throws Exception {
        input.println("export " + service);
        next("said ");
    }

    /** Whether a call of this service succeeds now. */
    boolean reaches(int service) throws Exception {
        try {
            return call(service).equals("hello " + service);
        } catch (Report.Failed unreachable) {
            return false;
        }
    }

    /** The rest of the next line that begins with this word. Other lines are Dubbo's own. */
    private String next(String word) throws Exception {
        for (String line = output.readLine(); line != null; line = output.readLine()) {
            if (line.startsWith(word)) {
                return line.substring(word.length());
            }
            Report.check(!line.startsWith("failed "), line);
        }
        throw new IOException("the application has ended");
    }

    /** Ends the application as SIGTERM does, and waits for its end. */
    @Override
    public void close() throws InterruptedException {
        process.destroy();
        process.waitFor();
    }
}
