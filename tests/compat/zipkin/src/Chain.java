import brave.Span;
import brave.Tracing;
import brave.propagation.TraceContext;
import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import okhttp3.Credentials;
import zipkin2.reporter.brave.AsyncZipkinSpanHandler;
import zipkin2.reporter.okhttp3.OkHttpSender;

/**
 * Brave sends spans to the collector of a node, and begins a trace that goes on in Python, in Node and in muster: {@code Chain steps}.
 * Zipkin's server gets the same trace. muster sends its spans to rotel, a collector for OpenTelemetry, which sends them on to the node.
 *
 * <p>Settings come in the environment: COMPAT_NODES, COMPAT_IP, COMPAT_RUN, COMPAT_VERSION, COMPAT_LOGS, Zipkin's server in COMPAT_JAR, the
 * folder of the scripts in COMPAT_FOLDER, the interpreter for Python in COMPAT_PYTHON, and the modules for Node in COMPAT_MODULES.
 */
public final class Chain {
    private static final String NODE = System.getenv("COMPAT_NODES").split(",")[0];
    /** The nodes send their traces to these ports (tests/compat/src/main.rs). */
    private static final String ZIPKIN = System.getenv("COMPAT_IP") + ":9411";
    private static final String ROTEL = System.getenv("COMPAT_IP") + ":4318";
    private static final String PYTHON = System.getenv("COMPAT_PYTHON");
    private static final String FOLDER = System.getenv("COMPAT_FOLDER");
    private static final String RUN = System.getenv("COMPAT_RUN");
    private static final String USER = System.getenv("COMPAT_USER");
    private static final String PASSWORD = System.getenv("COMPAT_PASSWORD");
    private static final String AUTHORIZATION = USER == null ? null : Credentials.basic(USER, PASSWORD);
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    /** A span in the answer of a collector: its ids, kind and name, and its service. Zipkin and muster write the fields in the same order. */
    private static final Pattern SPAN = Pattern.compile("((?:\"parentId\":\"\\w+\",)?\"id\":\"\\w+\"[^{]*?)"
            + "(?:,\"timestamp\":\\d+)?(?:,\"duration\":\\d+)?,\"localEndpoint\":\\{\"serviceName\":(\"[^\"]+\")");

    private Chain() {}

    /** A service in another language. It calls the next one. */
    private static final class Hop implements AutoCloseable {
        private final Process process;
        final String url;

        Hop(String interpreter, String script, String service, String next) throws Exception {
            process = new ProcessBuilder(interpreter, FOLDER + "/" + script, service(service), next)
                    .redirectError(ProcessBuilder.Redirect.INHERIT)
                    .start();
            BufferedReader output = new BufferedReader(new InputStreamReader(process.getInputStream(), StandardCharsets.UTF_8));
            String port = output.readLine();
            Report.check(port != null, script + " has ended");
            url = "http://127.0.0.1:" + port + "/";
        }

        @Override
        public void close() {
            process.destroy();
        }
    }

    /** Starts a collector, which has a log of its own. */
    private static Process start(String name, String... command) throws IOException {
        File log = new File(System.getenv("COMPAT_LOGS"), "zipkin-java-" + name + ".log");
        return new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(log).start();
    }

    private static String service(String name) {
        return "compat-chain-" + name + "-" + RUN;
    }

    private static Tracing tracing(String name, AsyncZipkinSpanHandler... handlers) {
        Tracing.Builder tracing = Tracing.newBuilder().localServiceName(service(name));
        for (AsyncZipkinSpanHandler handler : handlers) {
            tracing.addSpanHandler(handler);
        }
        return tracing.build();
    }

    /** Sends spans to a collector. */
    private static AsyncZipkinSpanHandler handler(String collector) {
        OkHttpSender.Builder sender = OkHttpSender.newBuilder().endpoint("http://" + collector + "/api/v2/spans");
        if (USER != null) {
            sender.clientBuilder()
                    .addInterceptor(call -> call.proceed(call.request().newBuilder().header("Authorization", AUTHORIZATION).build()));
        }
        return AsyncZipkinSpanHandler.create(sender.build());
    }

    private static String ask(String path) throws IOException, InterruptedException {
        return ask(NODE, path);
    }

    private static String ask(String collector, String path) throws IOException, InterruptedException {
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create("http://" + collector + path));
        if (USER != null) {
            request.header("Authorization", AUTHORIZATION);
        }
        return HTTP.send(request.build(), BodyHandlers.ofString()).body();
    }

    /** Waits until the trace has spans of all these services. */
    private static void collected(Span first, String... services) throws Exception {
        String id = first.context().traceIdString();
        Report.eventually("spans of " + String.join(", ", services), 30_000, () -> {
            String trace = ask("/api/v2/trace/" + id);
            for (String service : services) {
                if (!trace.contains("\"serviceName\":\"" + service + "\"")) {
                    return false;
                }
            }
            return true;
        });
    }

    /** Waits until a collector answers anything. */
    private static void started(String collector) throws Exception {
        Report.eventually("an answer of " + collector, 60_000, () -> {
            try {
                ask(collector, "/health");
                return true;
            } catch (IOException notYet) {
                return false;
            }
        });
    }

    /** What a collector knows about the spans of a trace. Their times can differ by a microsecond, because formats round differently. */
    private static Set<String> spans(String collector, Span first) throws IOException, InterruptedException {
        Set<String> spans = new TreeSet<>();
        Matcher span = SPAN.matcher(ask(collector, "/api/v2/trace/" + first.context().traceIdString()));
        while (span.find()) {
            spans.add(span.group(1) + " of " + span.group(2));
        }
        return spans;
    }

    /** If the nodes enforce access control, the collector takes nothing from a client that has not logged in. */
    private static void checkAccess() throws Exception {
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create("http://" + NODE + "/api/v2/spans"));
        int status = HTTP.send(request.POST(BodyPublishers.ofString("[]")).build(), BodyHandlers.discarding()).statusCode();
        Report.check(status == (USER == null ? 202 : 401), "without a login, the collector answers " + status);
    }

    /** Two services with Brave. The server joins the span of the client. */
    private static Object brave(AsyncZipkinSpanHandler handler) throws Exception {
        checkAccess();
        try (Tracing shop = tracing("shop", handler); Tracing bank = tracing("bank", handler)) {
            Span client = shop.tracer().newTrace().kind(Span.Kind.CLIENT).name("order").start();
            Map<String, String> headers = new HashMap<>();
            TraceContext.Injector<Map<String, String>> injector = shop.propagation().injector(Map::put);
            injector.inject(client.context(), headers);
            TraceContext.Extractor<Map<String, String>> extractor = bank.propagation().extractor(Map::get);
            Span server = bank.tracer().joinSpan(extractor.extract(headers).context());
            server.kind(Span.Kind.SERVER).name("pay").start().finish();
            client.finish();
            handler.flush();
            collected(client, service("shop"), service("bank"));
            String call = "{\"parent\":\"" + service("shop") + "\",\"child\":\"" + service("bank") + "\",\"callCount\":1}";
            String calls = ask("/api/v2/dependencies");
            Report.check(calls.contains(call), "calls " + calls);
            return null;
        }
    }

    /** A registration shows what became of it, although another collector has passed on its spans. */
    private static Object rotel() throws Exception {
        started(ROTEL);
        String trace = String.format("%032x", 0xF2);
        String path = "/nacos/v1/ns/instance?ip=10.0.0.1&port=1&ephemeral=false&serviceName=" + service("rotel") + login();
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create("http://" + NODE + path));
        request.header("b3", trace + "-000000000000000b-1").POST(BodyPublishers.noBody());
        String answer = HTTP.send(request.build(), BodyHandlers.ofString()).body();
        Report.check(answer.equals("ok"), "registered: " + answer);
        Report.eventually("the trace of a registration", 30_000, () -> {
            String spans = ask("/api/v2/trace/" + trace);
            return spans.contains("\"value\":\"committed\"") && spans.contains("\"value\":\"applied\"");
        });
        return null;
    }

    /** The headers are those of B3 to Python, a traceparent to Node, and b3 to muster. */
    private static Object chain(AsyncZipkinSpanHandler handler) throws Exception {
        String muster = "http://" + NODE + "/nacos/v1/ns/instance/list?serviceName=" + service("none") + login();
        Process server = start("server", "java", "-Xmx256m", "-jar", System.getenv("COMPAT_JAR"));
        AsyncZipkinSpanHandler toZipkin = handler(ZIPKIN);
        try (AutoCloseable zipkin = server::destroy;
                Hop node = new Hop("node", "chain.js", "node", muster);
                Hop python = new Hop(PYTHON, "chain.py", "python", node.url);
                Tracing java = tracing("java", handler, toZipkin)) {
            started(ZIPKIN);
            Span client = java.tracer().newTrace().kind(Span.Kind.CLIENT).name("order").start();
            HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(python.url));
            TraceContext.Injector<HttpRequest.Builder> injector = java.propagation().injector(HttpRequest.Builder::setHeader);
            injector.inject(client.context(), request);
            int status = HTTP.send(request.build(), BodyHandlers.discarding()).statusCode();
            client.finish();
            handler.flush();
            toZipkin.flush();
            Report.check(status == 200, "the chain answers " + status);
            collected(client, service("java"), service("python"), service("node"), "muster");
            Report.eventually("the same trace in Zipkin", 30_000, () -> spans(ZIPKIN, client).equals(spans(NODE, client)));
            return "one trace of Java, Python, Node and muster, in muster and in Zipkin";
        }
    }

    /** The parameters that log in to Nacos's API. */
    private static String login() {
        return USER == null ? "" : "&username=" + encode(USER) + "&password=" + encode(PASSWORD);
    }

    private static String encode(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8);
    }

    public static void main(String[] arguments) throws Exception {
        Report.listen();
        Process rotel = start("rotel", PYTHON, FOLDER + "/rotel_agent.py");
        AsyncZipkinSpanHandler handler = handler(NODE);
        Report.run("brave", () -> brave(handler));
        Report.run("rotel", Chain::rotel);
        // The client `zipkin` uses the same port.
        Report.ask("turn");
        Report.run("chain", () -> chain(handler));
        rotel.destroy();
        System.exit(0);
    }
}
