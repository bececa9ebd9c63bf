package compat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.Callable;

/**
 * The consumer in this process, providers and a gateway in processes of their own: {@code Play steps|failover|stop}. All are given
 * the cluster's addresses and their names; everything else is as Spring Cloud has it, except {@link Apps#LIST_OF_ONE_SECOND}. With
 * {@code -Dcompat.eureka=true} they use Eureka's client, and otherwise Nacos's.
 */
public final class Play {
    private static final boolean EUREKA = Boolean.getBoolean("compat.eureka");
    private static final List<String> REGISTRY = EUREKA ? Registry.eureka() : Registry.nacos();
    private static final String NAME = "compat-" + System.getProperty("compat.client") + "-" + System.getenv("COMPAT_RUN");
    private static final int STARTS_WITHIN_MS = 100000;
    /** An Eureka client has a lease of 10 s, and others ask every second. The rest is for a busy machine. */
    private static final int KILLED_LISTED_MS = EUREKA ? 20000 : 2000;

    private final List<Process> providers = new ArrayList<>();
    private Consumer consumer;

    private Play() {}

    public static void main(String[] args) throws Exception {
        Report.listen();
        Play play = new Play();
        try {
            switch (args[0]) {
                case "steps":
                    play.steps();
                    break;
                case "failover":
                    play.moving("failover", "kill", "restart");
                    break;
                case "stop":
                    play.moving("stop", "stop", "start");
                    break;
                default:
                    throw new IllegalArgumentException(args[0]);
            }
        } finally {
            Apps.end();
        }
        System.exit(0);
    }

    private void steps() throws Exception {
        long start = System.nanoTime();
        provider("first");
        if (!EUREKA) {
            Apps.gateway(NAME);
        }
        consumer();
        boolean there = Report.run("provider_starts", () -> {
            Report.eventually("one instance", STARTS_WITHIN_MS, () -> consumer.listed(NAME) == 1);
            return new Report.Outcome(Report.since(start), "from the process's start until the consumer lists it");
        });
        if (!there) {
            return;
        }
        Report.run("call_by_name", () -> {
            Report.check(consumer.call(NAME).equals("first"), "another one answered");
            return null;
        });
        Report.run("second_provider", () -> {
            provider("second");
            long seen = listed(2);
            Set<String> who = new HashSet<>();
            Report.eventually("both called", 10000, () -> who.add(consumer.call(NAME)) && who.size() == 2);
            return new Report.Outcome(Report.since(seen), "both called, after both were listed");
        });
        if (!EUREKA) {
            Report.run("gateway_routes_by_name", () -> {
                Set<String> who = new HashSet<>();
                Report.eventually("both called", STARTS_WITHIN_MS, () -> {
                    try {
                        who.add(Apps.throughGateway());
                    } catch (IOException starting) {
                        return false;
                    }
                    return who.size() == 2;
                });
                return "both called through Spring Cloud Gateway with lb://" + NAME;
            });
            Report.run("gateway_refreshes", () -> {
                Apps.colourGateway(NAME, "green");
                Apps.colourGateway(NAME, "red");
                return "a route took two versions of a configuration without a restart";
            });
        }
        Report.run("killed_provider", () -> {
            providers.get(0).destroyForcibly();
            long killed = System.nanoTime();
            long seen = listed(1);
            double listed = (seen - killed) / 1e6;
            int failed = failedUntilWell(() -> consumer.call(NAME));
            Report.check(listed < KILLED_LISTED_MS, "listed for " + Math.round(listed) + " ms after kill -9");
            return new Report.Outcome(listed, "kill -9 until no longer listed; " + failed + " calls failed, all well "
                    + Math.round(Report.since(killed)) + " ms after it");
        });
        if (!EUREKA) {
            Report.run("gateway_leaves_out_killed", () -> failedUntilWell(Apps::throughGateway) + " calls failed");
        }
        Report.run("provider_stops", () -> {
            long stopped = System.nanoTime();
            providers.get(1).destroy();
            return new Report.Outcome((listed(0) - stopped) / 1e6, "SIGTERM until no longer listed");
        });
        Report.run("call_without_provider", () -> {
            Report.eventually("refused", 20000, () -> {
                try {
                    consumer.call(NAME);
                    return false;
                } catch (IllegalStateException none) {
                    return true;
                } catch (RuntimeException stale) {
                    return false;
                }
            });
            return "the consumer says that there is none";
        });
    }

    /** How many calls fail until 20 in a row reach the second provider. The load balancer's list is a second old at most. */
    private static int failedUntilWell(Callable<String> call) throws Exception {
        int[] failed = new int[1];
        int[] well = new int[1];
        Report.eventually("calls go on", 10000, () -> {
            try {
                well[0] = call.call().equals("second") ? well[0] + 1 : 0;
            } catch (IOException | RuntimeException stale) {
                failed[0]++;
                well[0] = 0;
            }
            return well[0] == 20;
        });
        return failed[0];
    }

    /** A node goes, and applications that were connected to it or not call each other as if nothing were. */
    private void moving(String kind, String end, String begin) throws Exception {
        provider("first");
        provider("second");
        consumer();
        listed(2);
        Report.eventually("both on all nodes", 20000, () -> Registry.allNodesList(NAME, 2));
        Thread.sleep(3000);
        Report.ask(end);
        Report.run(kind + "_calls_go_on", () -> calls(20000));
        Report.ask(begin);
        Report.run(kind + "_calls_go_on_after", () -> calls(5000));
    }

    /** None may fail, both providers have to be among those that answer, and neither may be missing from the list for a moment. */
    private Object calls(int forMs) throws Exception {
        Map<String, Integer> answered = new TreeMap<>();
        long start = System.nanoTime();
        while (Report.since(start) < forMs) {
            answered.merge(consumer.call(NAME), 1, Integer::sum);
            Report.check(consumer.listed(NAME) == 2, Math.round(Report.since(start)) + " ms after it, " + consumer.listed(NAME) + " are listed");
            Thread.sleep(20);
        }
        Report.check(answered.size() == 2, "answered: " + answered);
        return "none failed; answered: " + answered;
    }

    private void consumer() {
        List<String> settings = new ArrayList<>(REGISTRY);
        settings.addAll(List.of("--spring.application.name=" + NAME + "-consumer", Apps.LIST_OF_ONE_SECOND, "--spring.main.banner-mode=off",
                "--logging.level.root=warn"));
        consumer = Consumer.start(settings.toArray(new String[0]));
    }

    /** When so many were listed. */
    private long listed(int many) throws Exception {
        Report.eventually(many + " instances", STARTS_WITHIN_MS, () -> consumer.listed(NAME) == many);
        return System.nanoTime();
    }

    private void provider(String who) throws IOException {
        providers.add(Apps.start(who, System.getProperty("java.class.path"), REGISTRY, "compat.Provider", "--spring.application.name=" + NAME,
                "--server.port=0"));
    }
}
