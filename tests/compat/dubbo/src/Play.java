import com.alibaba.nacos.api.naming.pojo.Instance;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Dubbo applications against a cluster of three: {@code Play steps}. Settings come in the environment, as in the other programs.
 * With COMPAT_DUBBO=modes it plays what only Dubbo 3 has, and what takes longer.
 */
public final class Play {
    private static final String RUN = Running.RUN;
    private static final int SERVICES = 20;
    private static final String INSTANCE_MODE = "dubbo.application.register-mode=instance";
    private static final String[] WITHOUT_CONFIGURATION = {
        "dubbo.registry.use-as-config-center=false", "dubbo.registry.use-as-metadata-center=false"
    };
    /** A tenth of what it costs Dubbo if configurations are refused: it waits 2.2 s for each service. */
    private static final double CONFIGURATION_WITHIN_MS = SERVICES * 2200 / 10;
    /** In this time a client of 1.x sends a beat, and one of 2.x repeats what its server has lost. */
    private static final long CLIENT_REPEATS_WITHIN_MS = 6000;

    private Play() {}

    public static void main(String[] args) throws Exception {
        Report.listen();
        if (!args[0].equals("steps")) {
            throw new IllegalArgumentException(args[0]);
        }
        if ("modes".equals(System.getenv("COMPAT_DUBBO"))) {
            interfaceMode();
            providerStart();
            instanceMode();
        } else {
            defaults();
        }
        System.exit(0);
    }

    /** A provider and a consumer that know only the address of the registry. */
    private static void defaults() throws Exception {
        try (Running provider = new Running("provider", "compat-dubbo-provider-" + RUN, 1);
                Running consumer = new Running("consumer", "compat-dubbo-consumer-" + RUN, 1)) {
            Operator operator = new Operator(Running.NODES);
            Report.run("forty_methods", () -> {
                Report.eventually("the provider is called", 10000, () -> consumer.reaches(1));
                awaitSameServices();
                int longest = operator.instances().values().stream().mapToInt(instance -> length(instance.getMetadata())).max().orElse(0);
                Report.check(longest > 1024, "the metadata have only " + longest + " characters");
                return new Report.Outcome(provider.startedMs, "start of the provider; its metadata have " + longest + " characters");
            });
            Map<String, Instance> registered = operator.instances();
            Report.run("switched_off", () -> {
                operator.enable(registered, false);
                long start = System.nanoTime();
                Report.eventually("no more calls", 10000, () -> !consumer.reaches(1));
                double ms = Report.since(start);
                Report.eventually("off on the operator's node", 10000, () -> operator.instances().isEmpty());
                Thread.sleep(CLIENT_REPEATS_WITHIN_MS);
                Report.check(!consumer.reaches(1) && operator.instances().isEmpty(), "the provider came back by itself");
                return new Report.Outcome(ms, "from the request to the first refused call; off as " + registered.keySet());
            });
            Report.run("switched_on", () -> {
                operator.enable(registered, true);
                long start = System.nanoTime();
                Report.eventually("calls again", 10000, () -> consumer.reaches(1));
                double ms = Report.since(start);
                Report.eventually("on again on the operator's node", 10000, () -> operator.instances().keySet().containsAll(registered.keySet()));
                Map<String, Instance> now = operator.instances();
                Report.check(now.keySet().equals(registered.keySet()), "registered as " + now.keySet());
                for (String service : now.keySet()) {
                    Report.check(now.get(service).getMetadata().equals(registered.get(service).getMetadata()), "other metadata: " + now.get(service));
                }
                return new Report.Outcome(ms, "from the request to the first call; the metadata are the same");
            });
            Report.run("stays_off_after_an_export", () -> exportWhileOff(provider, consumer, operator, registered));
        }
    }

    /** For one more interface, Dubbo 3 registers its application again over the same connection, with another revision in the metadata. */
    private static Report.Outcome exportWhileOff(Running provider, Running consumer, Operator operator, Map<String, Instance> registered)
            throws Exception {
        operator.enable(registered, false);
        Report.eventually("no more calls", 10000, () -> !consumer.reaches(1));
        provider.export("S02");
        Report.eventually("the new interface", 20000, () -> !operator.instances().isEmpty());
        int revised = 0;
        for (Map.Entry<String, Instance> entry : registered.entrySet()) {
            String revision = entry.getValue().getMetadata().get("dubbo.metadata.revision");
            if (revision != null) {
                Report.eventually("a new revision", 60000, () -> !operator.detail(entry.getKey(), entry.getValue()).contains(revision));
                revised++;
            }
        }
        Thread.sleep(CLIENT_REPEATS_WITHIN_MS);
        Set<String> back = new HashSet<>(operator.instances().keySet());
        back.retainAll(registered.keySet());
        Report.check(back.isEmpty() && !consumer.reaches(1), "the provider came back by itself, as " + back);
        operator.enable(registered, true);
        Report.eventually("calls again", 20000, () -> consumer.reaches(1));
        return new Report.Outcome(0, revised + " registrations with a new revision");
    }

    /** Waits until all nodes have what the provider has registered at one of them. A call shows only one service on one node. */
    private static void awaitSameServices() throws Exception {
        List<Operator> operators = new ArrayList<>();
        for (String node : Running.NODES.split(",")) {
            operators.add(new Operator(node));
        }
        Report.eventually("the same services on all nodes", 20000, () -> {
            Set<Set<String>> answers = new HashSet<>();
            for (Operator operator : operators) {
                answers.add(operator.instances().keySet());
            }
            return answers.size() == 1;
        });
    }

    private static int length(Map<String, String> metadata) {
        return metadata.entrySet().stream().mapToInt(entry -> entry.getKey().length() + entry.getValue().length()).sum();
    }

    /** Each service has a name of its own in the registry, as in all versions before 3. */
    private static void interfaceMode() {
        String[] settings = {"dubbo.application.register-mode=interface", "dubbo.registry.use-as-config-center=false",
            "dubbo.registry.use-as-metadata-center=false"};
        Report.run("interface_mode", () -> {
            try (Running provider = new Running("provider", "compat-dubbo-classic-" + RUN, 2, settings);
                    Running consumer = new Running("consumer", "compat-dubbo-caller-" + RUN, 2, settings)) {
                Report.eventually("both are called", 10000, () -> consumer.reaches(1) && consumer.reaches(2));
                return new Report.Outcome(provider.startedMs, "start of the provider; then the consumer called it");
            }
        });
    }

    /** With the default settings, Dubbo stores configurations for each service. That must not delay the start. */
    private static void providerStart() {
        Report.run("provider_start", () -> {
            double without;
            try (Running provider = new Running("provider", "compat-dubbo-without-" + RUN, SERVICES, WITHOUT_CONFIGURATION)) {
                without = provider.startedMs;
            }
            try (Running provider = new Running("provider", "compat-dubbo-with-" + RUN, SERVICES)) {
                String compared = SERVICES + " services, default settings; " + without + " ms without configurations";
                Report.check(provider.startedMs < without + CONFIGURATION_WITHIN_MS, provider.startedMs + " ms for " + compared);
                return new Report.Outcome(provider.startedMs, compared);
            }
        });
    }

    /** Consumers find providers by the mapping from interface to application, which Dubbo keeps as configuration. */
    private static void instanceMode() throws Exception {
        try (Running provider = new Running("provider", "compat-dubbo-provider-" + RUN, SERVICES, INSTANCE_MODE)) {
            Report.run("instance_mode", () -> {
                try (Running consumer = new Running("consumer", "compat-dubbo-consumer-" + RUN, SERVICES, INSTANCE_MODE)) {
                    for (int service = 1; service <= SERVICES; service++) {
                        Report.check(consumer.call(service).equals("hello " + service), "service " + service);
                    }
                    return new Report.Outcome(consumer.startedMs, "start of the consumer; then every service was called");
                }
            });
        }
        Report.run("provider_after_consumer", () -> {
            try (Running consumer = new Running("consumer", "compat-dubbo-early-" + RUN, 1, INSTANCE_MODE)) {
                Report.eventually("the provider that stopped is gone", 10000, () -> !consumer.reaches(1));
                try (Running provider = new Running("provider", "compat-dubbo-late-" + RUN, 1, INSTANCE_MODE)) {
                    long start = System.nanoTime();
                    Report.eventually("the new provider is called", 30000, () -> consumer.reaches(1));
                    return new Report.Outcome(Report.since(start), "from the provider's start to the first call");
                }
            }
        });
    }
}
