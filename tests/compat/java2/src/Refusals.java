import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.pojo.Instance;

/** A client with registrations that the server refuses. It repeats them every 3 s, and its other calls must not suffer. */
final class Refusals {
    private static final double TWO_REPETITIONS_MS = 7000;

    private Refusals() {}

    static Report.Outcome play() throws Exception {
        NamingService client = Clients.connect(Clients.NODES[0]);
        String prefix = "compat-java2-refusals-" + Clients.RUN;
        Instance stored = Clients.instance(61);
        stored.setEphemeral(false);
        client.registerInstance(prefix + "-stored", Clients.GROUP, stored);
        client.registerInstance(prefix, Clients.GROUP, Clients.instance(60));
        try {
            Instance verbose = Clients.instance(62);
            verbose.setMetadata(Clients.map("k", "x".repeat(20000)));
            Instance nowhere = Clients.instance(62);
            nowhere.setPort(70000);
            refuse(client, prefix + " name", Clients.instance(62), "relaxed_names");
            refuse(client, prefix + "-stored", Clients.instance(62), "persistent");
            refuse(client, prefix + "-long", verbose, "Metadata");
            refuse(client, prefix + "-port", nowhere, "port");
            int calls = 0;
            for (long start = System.nanoTime(); Report.since(start) < TWO_REPETITIONS_MS; calls++) {
                Report.check("UP".equals(client.getServerStatus()), "the client takes its connection for unhealthy");
                Report.check(Clients.listed(client, prefix, 60), "the valid instance has left");
                Thread.sleep(5);
            }
            return new Report.Outcome(0, "four reasons, and then " + calls + " valid calls");
        } finally {
            Report.eventually("connected", 20000, () -> "UP".equals(client.getServerStatus()));
            client.deregisterInstance(prefix + "-stored", Clients.GROUP, stored);
            client.shutDown();
        }
    }

    private static void refuse(NamingService client, String service, Instance instance, String reason) throws Exception {
        String said = "no error";
        try {
            client.registerInstance(service, Clients.GROUP, instance);
        } catch (NacosException refused) {
            // 2.0.x has the server's text only in the cause.
            said = refused + " " + refused.getCause();
        }
        Report.check(said.contains(reason), "expected " + reason + ", got " + said);
        Report.check("UP".equals(client.getServerStatus()), "the client takes its connection for unhealthy after " + said);
    }
}
