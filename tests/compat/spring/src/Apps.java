package compat;

import java.io.File;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Applications in processes of their own. */
final class Apps {
    /** The load balancer keeps a list for 35 s unless told otherwise. Here it is 1 s, so that what is measured is discovery. */
    static final String LIST_OF_ONE_SECOND = "--spring.cloud.loadbalancer.cache.ttl=1s";

    private static final List<Process> RUNNING = new ArrayList<>();
    private static final HttpClient HTTP = HttpClient.newHttpClient();
    private static final String GATEWAY_PORT = System.getenv("COMPAT_PORT");

    private Apps() {}

    /** Providers answer with their name. */
    static Process start(String name, String classPath, List<String> registry, String... mainAndSettings) throws IOException {
        List<String> words = new ArrayList<>(Arrays.asList(System.getProperty("java.home") + "/bin/java", "-Xmx128m", "-Xss512k", "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1", "-cp", classPath));
        words.addAll(Arrays.asList(mainAndSettings));
        words.addAll(registry);
        ProcessBuilder builder = new ProcessBuilder(words);
        builder.environment().put("PROVIDER", name);
        String logs = System.getenv("COMPAT_LOGS");
        String client = System.getProperty("compat.client");
        builder.redirectErrorStream(true).redirectOutput(new File(logs == null ? "." : logs, client + "-" + name + ".log"));
        Process process = builder.start();
        RUNNING.add(process);
        return process;
    }

    static void end() {
        RUNNING.forEach(Process::destroyForcibly);
    }

    /** Starts a gateway with Nacos's client, which sends all requests to the providers of this name. */
    static void gateway(String providers) throws IOException {
        String route = "--spring.cloud.gateway.server.webflux.routes[0].";
        start("gateway", System.getProperty("compat.gateway"), Registry.nacos(), "compat.Gateway", "--spring.application.name=" + providers + "-gateway",
                "--server.port=" + GATEWAY_PORT, LIST_OF_ONE_SECOND, route + "id=providers", route + "uri=lb://" + providers,
                route + "predicates[0]=Path=/**", route + "filters[0]=AddResponseHeader=X-Colour,${colour:none}",
                "--spring.cloud.nacos.config.server-addr=" + System.getenv("COMPAT_NODES"),
                "--spring.config.import=optional:nacos:" + providers + ".properties");
    }

    /** Publishes a configuration for the gateway of these providers, and waits until its answers show it. */
    static void colourGateway(String providers, String colour) throws Exception {
        String query = "/nacos/v1/cs/configs?group=DEFAULT_GROUP&dataId=" + providers + ".properties&content=colour%3D" + colour;
        send(HttpRequest.newBuilder(URI.create(Registry.nacosUrl(query))).POST(HttpRequest.BodyPublishers.noBody()), "");
        HttpRequest who = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + GATEWAY_PORT + "/who")).build();
        Report.eventually(colour, 60000,
                () -> HTTP.send(who, HttpResponse.BodyHandlers.discarding()).headers().allValues("X-Colour").contains(colour));
    }

    static String throughGateway() throws IOException, InterruptedException {
        return get("http://127.0.0.1:" + GATEWAY_PORT + "/who", "");
    }

    static String get(String address, String authorization) throws IOException, InterruptedException {
        return send(HttpRequest.newBuilder(URI.create(address)), authorization);
    }

    /** Sends a request without a body. */
    static void put(String address, String authorization) throws IOException, InterruptedException {
        send("PUT", address, authorization);
    }

    static void send(String method, String address, String authorization) throws IOException, InterruptedException {
        send(HttpRequest.newBuilder(URI.create(address)).method(method, HttpRequest.BodyPublishers.noBody()), authorization);
    }

    private static String send(HttpRequest.Builder request, String authorization) throws IOException, InterruptedException {
        request.timeout(Duration.ofSeconds(2)).header("Accept", "application/json");
        if (!authorization.isEmpty()) {
            request.header("Authorization", authorization);
        }
        HttpResponse<String> response = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
        if (response.statusCode() != 200) {
            throw new IOException(response.uri() + " returned " + response.statusCode());
        }
        return response.body();
    }
}
