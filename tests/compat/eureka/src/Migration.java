package compat;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Two Eureka servers that know each other, and clients that know only these two. One server after the other ends for good, and its name
 * leads to a node from then on, as docs/features/migrate-from-eureka.md describes. Nobody notices.
 */
public final class Migration {
    private static final String NAME = "compat-migration-" + System.getenv("COMPAT_RUN");
    /** {@code NAME:PORT} of each Eureka server, which the nodes know. The nodes use the same port. */
    private static final String[] OLD = System.getenv("COMPAT_EUREKA").split(",");
    /** The file with the addresses of the names. */
    private static final Path HOSTS = Path.of(System.getenv("COMPAT_HOSTS"));
    private static final String LOGIN = "old:secret";
    private static final String AUTHORIZATION = "Basic " + Base64.getEncoder().encodeToString(LOGIN.getBytes(StandardCharsets.UTF_8));
    /** What clients and servers have in their configuration. It never changes. */
    private static final String SERVICE_URL = "--eureka.client.service-url.defaultZone="
            + Arrays.stream(OLD).map(server -> "http://" + LOGIN + "@" + server + "/eureka/").collect(Collectors.joining(","));
    private static final int WITHIN_MS = 100000;
    /** Long enough for a busy machine: muster asks for the heartbeats at an Eureka server when half of a lease is over. */
    private static final int LEASE_SECONDS = 20;
    /** Longer than a lease. */
    private static final int CALLS_MS = 30000;

    private Migration() {}

    public static void main(String[] args) throws Exception {
        Report.listen();
        try {
            play();
        } finally {
            Apps.end();
        }
        System.exit(0);
    }

    private static void play() throws Exception {
        Process first = server(OLD[0]);
        Process last = server(OLD[1]);
        boolean start = Report.run("eureka_servers_start", () -> {
            Report.eventually("both answer", WITHIN_MS, () -> get(OLD[0], "/apps") != null && get(OLD[1], "/apps") != null);
            return null;
        });
        if (!start) {
            return;
        }
        List<String> unchanged = Registry.eureka(LEASE_SECONDS, SERVICE_URL);
        provider("old", unchanged);
        Report.run("flows_to_muster", () -> {
            Report.eventually("listed by the Eureka servers", WITHIN_MS, () -> listed(OLD[0]) == 1 && listed(OLD[1]) == 1);
            long begun = System.nanoTime();
            Report.eventually("listed by muster", WITHIN_MS, () -> listed(Registry.node(2)) == 1);
            return new Report.Outcome(Report.since(begun), "from the lists of the Eureka servers to the one of muster");
        });
        String instance = "/apps/" + NAME + "/" + get(OLD[0], "/apps/" + NAME).replaceFirst("(?s).*?\"instanceId\":\"([^\"]*).*", "$1");
        Apps.put("http://" + OLD[0] + "/eureka" + instance + "/status?value=OUT_OF_SERVICE", AUTHORIZATION);
        provider("new", Registry.eureka());
        Report.run("flows_to_eureka", () -> {
            Report.eventually("listed by muster", WITHIN_MS, () -> listed(Registry.node(2)) == 2);
            long begun = System.nanoTime();
            Report.eventually("listed by the Eureka servers", WITHIN_MS, () -> listed(OLD[0]) == 2 && listed(OLD[1]) == 2);
            return new Report.Outcome(Report.since(begun), "from the list of muster to those of the Eureka servers");
        });
        Report.run("status_crosses", () -> {
            allShow(instance, "OUT_OF_SERVICE");
            for (String status : List.of("UP", "OUT_OF_SERVICE", "UP")) {
                Apps.send(status.equals("UP") ? "DELETE" : "PUT", "http://" + Registry.node(2) + "/eureka" + instance + "/status?value=" + status,
                        Registry.AUTHORIZATION);
                allShow(instance, status);
            }
            return null;
        });
        List<String> settings = new ArrayList<>(unchanged);
        settings.addAll(List.of("--spring.application.name=" + NAME + "-consumer", Apps.LIST_OF_ONE_SECOND, "--logging.level.root=error"));
        Consumer consumer = Consumer.start(settings.toArray(new String[0]));
        Report.run("consumer_sees_both", () -> {
            Report.eventually("two instances", WITHIN_MS, () -> consumer.listed(NAME) == 2);
            return null;
        });
        Report.run("first_server_replaced", () -> {
            Report.eventually("both up at the node that takes over", WITHIN_MS,
                    () -> listed(Registry.node(1)) == 2 && count(Registry.node(1), instance, "\"status\":\"UP\"") == 1);
            replace(first, OLD[0], Registry.node(1));
            String answered = calls(consumer);
            Report.eventually("the page says so", WITHIN_MS, () -> replaced() == 1);
            return answered;
        });
        Report.run("last_server_replaced", () -> {
            replace(last, OLD[1], Registry.node(2));
            String answered = calls(consumer);
            Report.eventually("the page says so", WITHIN_MS, () -> replaced() == 2);
            return answered;
        });
    }

    /**
     * Starts an Eureka server. Its lists are not cached, because that only takes time here, and its peers have more time for an answer than
     * 200 ms, for a busy machine.
     */
    private static Process server(String server) throws IOException {
        String name = host(server);
        return Apps.start(name, System.getProperty("compat.eureka-server"), List.of(SERVICE_URL), "compat.EurekaServer",
                "--server.address=" + InetAddress.getByName(name).getHostAddress(), "--server.port=" + server.substring(name.length() + 1),
                "--eureka.instance.hostname=" + name, "--eureka.client.register-with-eureka=false", "--eureka.client.fetch-registry=false",
                "--eureka.server.use-read-only-response-cache=false", "--eureka.server.peer-node-read-timeout-ms=2000",
                "--spring.security.user.name=old", "--spring.security.user.password=secret");
    }

    private static void provider(String name, List<String> registry) throws IOException {
        Apps.start(name, System.getProperty("java.class.path"), registry, "compat.Provider", "--spring.application.name=" + NAME, "--server.port=0");
    }

    /** Ends a server and lets its name lead to a node. */
    private static void replace(Process process, String server, String node) throws IOException, InterruptedException {
        String name = " " + host(server) + "\n";
        String before = InetAddress.getByName(host(server)).getHostAddress() + name;
        process.destroyForcibly().waitFor();
        // Both addresses have the same length. So the file need not be emptied first, and nobody finds a part of it.
        Files.writeString(HOSTS, Files.readString(HOSTS).replace(before, host(node) + name), StandardOpenOption.WRITE);
    }

    /** Calls the providers. No call may fail, both have to answer, and muster has to list both all the time. */
    private static String calls(Consumer consumer) throws Exception {
        Map<String, Integer> answered = new TreeMap<>();
        long start = System.nanoTime();
        while (Report.since(start) < CALLS_MS) {
            answered.merge(consumer.call(NAME), 1, Integer::sum);
            int listed = listed(Registry.node(2));
            Report.check(listed == 2, Math.round(Report.since(start)) + " ms after it, muster lists " + listed);
            Thread.sleep(50);
        }
        Report.check(answered.size() == 2, "answered: " + answered);
        return "none failed; answered: " + answered;
    }

    private static void allShow(String instance, String status) throws Exception {
        for (String server : List.of(OLD[0], OLD[1], Registry.node(2))) {
            Report.eventually(status + " at " + server, WITHIN_MS, () -> count(server, instance, "\"status\":\"" + status + "\"") == 1);
        }
    }

    /** How many servers muster has replaced, as its page says. */
    private static int replaced() throws InterruptedException {
        return count(Registry.node(0), "", "replaced by muster");
    }

    /** How many providers a server lists. */
    private static int listed(String server) throws InterruptedException {
        return count(server, "/apps/" + NAME, "\"instanceId\"");
    }

    private static int count(String server, String path, String text) throws InterruptedException {
        String answer = get(server, path);
        return answer == null ? 0 : answer.split(text, -1).length - 1;
    }

    /** What a server answers, and null if it does not answer or does not know the path. */
    private static String get(String server, String path) throws InterruptedException {
        String authorization = Arrays.asList(OLD).contains(server) ? AUTHORIZATION : Registry.AUTHORIZATION;
        try {
            return Apps.get("http://" + server + "/eureka" + path, authorization);
        } catch (IOException none) {
            return null;
        }
    }

    private static String host(String address) {
        return address.substring(0, address.indexOf(':'));
    }
}
