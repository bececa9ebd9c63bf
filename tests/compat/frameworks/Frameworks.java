import com.alibaba.csp.sentinel.SphO;
import com.alibaba.csp.sentinel.datasource.nacos.NacosDataSource;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleManager;
import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.concurrent.Callable;
import org.apache.seata.config.Configuration;
import org.apache.seata.config.ConfigurationFactory;
import org.apache.seata.discovery.registry.RegistryFactory;
import org.apache.seata.discovery.registry.RegistryService;

/** Uses a server through Sentinel's data source, and through Seata's modules for configuration and registry. */
public final class Frameworks {
    private Frameworks() {}

    private static void eventually(String what, Callable<Boolean> isTrue) throws Exception {
        for (int attempt = 0; !isTrue.call(); attempt++) {
            if (attempt == 600) {
                throw new AssertionError(what);
            }
            Thread.sleep(100);
        }
        System.out.println("ok  " + what);
    }

    private static boolean passes() {
        boolean passes = SphO.entry("orders");
        if (passes) {
            SphO.exit();
        }
        return passes;
    }

    private static List<FlowRule> rules(String limit) {
        return limit == null ? List.of() : List.of(new FlowRule("orders").setCount(Integer.parseInt(limit)));
    }

    private static void sentinel(String server, ConfigService operator) throws Exception {
        operator.publishConfig("flow-rules", "SENTINEL_GROUP", "0");
        FlowRuleManager.register2Property(new NacosDataSource<>(server, "SENTINEL_GROUP", "flow-rules", Frameworks::rules).getProperty());
        eventually("Sentinel blocks calls by the stored rule", () -> !passes());
        operator.publishConfig("flow-rules", "SENTINEL_GROUP", "1000");
        eventually("Sentinel follows a change of the rule", Frameworks::passes);
        operator.removeConfig("flow-rules", "SENTINEL_GROUP");
        eventually("Sentinel drops a deleted rule", () -> FlowRuleManager.getRules().isEmpty());
    }

    private static void seata(String server, ConfigService operator) throws Exception {
        for (String module : List.of("config", "registry")) {
            System.setProperty(module + ".type", "nacos");
            System.setProperty(module + ".nacos.serverAddr", server);
        }
        String mapping = "service.vgroupMapping.shop=default\n";
        operator.publishConfig("seata.properties", "SEATA_GROUP", mapping + "store.mode=file");
        Configuration settings = ConfigurationFactory.getInstance();
        eventually("Seata reads its settings", () -> "file".equals(settings.getConfig("store.mode")));
        operator.publishConfig("seata.properties", "SEATA_GROUP", mapping + "store.mode=db");
        eventually("Seata follows a change of its settings", () -> "db".equals(settings.getConfig("store.mode")));

        RegistryService<?> registry = RegistryFactory.getInstance();
        for (int port : List.of(8091, 8092)) {
            InetSocketAddress coordinator = new InetSocketAddress("127.0.0.1", port);
            registry.register(coordinator);
            eventually("Seata finds only the coordinator at port " + port, () -> List.of(coordinator).equals(registry.lookup("shop")));
            registry.unregister(coordinator);
        }
    }

    public static void main(String[] arguments) {
        // The threads of the clients would keep the program running.
        try {
            ConfigService operator = NacosFactory.createConfigService(arguments[0]);
            sentinel(arguments[0], operator);
            seata(arguments[0], operator);
        } catch (Throwable error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }
}
