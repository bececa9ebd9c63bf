import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/**
 * A provider or consumers with Dubbo. jvms.py describes the output.
 *
 * <pre>
 * provide NAME REGISTRY PORTS          serves at this number of ports, and answers each call with NAME
 * consume APP REGISTRY [APP REGISTRY]  calls four times a second through each registry, and reports who has answered
 * rest                                 makes no further calls
 * </pre>
 */
public final class DubboApp {
    private static final ScheduledExecutorService CALLER = Executors.newScheduledThreadPool(2);

    private DubboApp() {}

    private static DubboBootstrap application(String name) {
        ApplicationConfig application = new ApplicationConfig(name);
        application.setQosEnable(false);
        return DubboBootstrap.getInstance().application(application);
    }

    private static RegistryConfig registry(String id, String address) {
        RegistryConfig registry = new RegistryConfig(address);
        registry.setId(id);
        registry.setUseAsConfigCenter(false);
        registry.setUseAsMetadataCenter(false);
        return registry;
    }

    private static void provide(String name, String registry, int ports) {
        DubboBootstrap bootstrap = application(name).registry(registry(name, registry));
        for (int port = 20880; port < 20880 + ports; port++) {
            ProtocolConfig protocol = new ProtocolConfig("dubbo", port);
            protocol.setId("port-" + port);
            bootstrap.protocol(protocol);
        }
        ServiceConfig<Greeting> service = new ServiceConfig<>();
        service.setInterface(Greeting.class);
        service.setRef(caller -> name);
        bootstrap.service(service).start();
    }

    private static void consume(String[] words) {
        DubboBootstrap bootstrap = application("consumer");
        Map<String, ReferenceConfig<Greeting>> references = new LinkedHashMap<>();
        for (int index = 1; index < words.length; index += 2) {
            ReferenceConfig<Greeting> reference = new ReferenceConfig<>();
            reference.setId(words[index]);
            reference.setInterface(Greeting.class);
            reference.setRegistry(registry(words[index], words[index + 1]));
            references.put(words[index], reference);
            bootstrap.reference(reference);
        }
        bootstrap.start();
        references.forEach((app, reference) -> CALLER.scheduleAtFixedRate(() -> call(app, reference.get()), 0, 250, TimeUnit.MILLISECONDS));
    }

    private static void call(String app, Greeting greeting) {
        String head = "call " + System.currentTimeMillis() + " " + app + " dubbo ";
        try {
            String provider = greeting.greet(app);
            System.out.println(head + (provider.equals("healthy") ? "" : "answered by " + provider));
        } catch (RuntimeException error) {
            System.out.println(head + error.toString().split("\n")[0]);
        }
    }

    public static void main(String[] arguments) throws Exception {
        // On JDK 25, Dubbo 3.3.6 fails if its search for a JSON library goes on to one that is missing.
        System.setProperty("dubbo.json-framework.prefer", "fastjson2");
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "provide" -> provide(words[1], words[2], Integer.parseInt(words[3]));
                case "consume" -> consume(words);
                case "rest" -> CALLER.shutdown();
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("done");
        }
        Runtime.getRuntime().halt(0);
    }
}
