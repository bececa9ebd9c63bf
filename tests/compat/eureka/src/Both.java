package compat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/** Applications with Eureka's client and applications with Nacos's call each other. */
public final class Both {
    private static final String NAME = "compat-both-" + System.getenv("COMPAT_RUN");
    private static final int STARTS_WITHIN_MS = 100000;
    /** Eureka's client asks every second. The other one gets a push, and the gateway uses its list for a second. The rest is for a busy machine. */
    private static final int SEEN_WITHIN_MS = 5000;

    private Both() {}

    public static void main(String[] args) throws Exception {
        Report.listen();
        try {
            Apps.start("eureka", System.getProperty("java.class.path"), Registry.eureka(), "compat.Provider", "--spring.application.name=" + NAME + "-eureka",
                    "--server.port=0");
            Apps.start("nacos", System.getProperty("compat.nacos"), Registry.nacos(), "compat.Provider", "--spring.application.name=" + NAME + "-nacos",
                    "--server.port=0");
            Apps.gateway(NAME + "-eureka");
            List<String> settings = new ArrayList<>(Registry.eureka());
            settings.addAll(List.of("--spring.application.name=" + NAME, Apps.LIST_OF_ONE_SECOND, "--logging.level.root=warn"));
            Consumer consumer = Consumer.start(settings.toArray(new String[0]));
            Report.run("eureka_calls_nacos", () -> {
                Report.eventually("listed", STARTS_WITHIN_MS, () -> consumer.listed(NAME + "-nacos") == 1);
                Report.check(consumer.call(NAME + "-nacos").equals("nacos"), "another one answered");
                return "a consumer with Eureka's client calls a provider with Nacos's";
            });
            Report.run("nacos_calls_eureka", () -> {
                Report.eventually("called", STARTS_WITHIN_MS, Both::gatewayCalls);
                return "a gateway with Nacos's client calls a provider with Eureka's";
            });
            Report.run("eureka_sees_change", () -> change(NAME + "-nacos", () -> consumer.listed(NAME + "-nacos") == 1));
            Report.run("nacos_sees_change", () -> change(NAME + "-eureka", Both::gatewayCalls));
        } finally {
            Apps.end();
        }
        System.exit(0);
    }

    private static boolean gatewayCalls() throws InterruptedException {
        try {
            return Apps.throughGateway().equals("eureka");
        } catch (IOException none) {
            return false;
        }
    }

    /** Takes the only provider of a service out of service, and puts it back. */
    private static Report.Outcome change(String service, Report.Probe isUsed) throws Exception {
        Report.eventually("the provider on all nodes", 20000, () -> Registry.allNodesList(service, 1));
        String address = "http://" + Registry.node(0) + "/eureka/apps/" + service;
        String id = Apps.get(address, Registry.AUTHORIZATION).split("\"instanceId\":\"")[1].split("\"")[0];
        String status = address + "/" + id + "/status?value=";
        Apps.put(status + "OUT_OF_SERVICE", Registry.AUTHORIZATION);
        Report.eventually("no longer used", SEEN_WITHIN_MS, () -> !isUsed.met());
        Apps.put(status + "UP", Registry.AUTHORIZATION);
        long start = System.nanoTime();
        Report.eventually("used again", SEEN_WITHIN_MS, isUsed);
        return new Report.Outcome(Report.since(start), "from the answer to the change until the consumer uses the provider again");
    }
}
