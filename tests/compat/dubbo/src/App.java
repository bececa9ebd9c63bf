import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/**
 * A Dubbo application: {@code App provider|consumer NAME COUNT}. It provides or calls the first COUNT services. The variable
 * DUBBO_REGISTRY has the address of the registry. Everything else is as Dubbo has it, or set by properties such as
 * {@code -Ddubbo.application.register-mode=instance}.
 *
 * <p>It prints {@code ready MS} when it has started. Then it reads numbers from its input, calls the service of each number, and
 * prints {@code said TEXT} or {@code failed REASON}. After the line {@code export NAME} it provides one more service. It ends with
 * its input.
 */
public final class App {
    private App() {}

    public static void main(String[] args) throws Exception {
        // On JDK 25, Dubbo 3.3.6 fails if its search for a JSON library goes on to one that is missing.
        System.setProperty("dubbo.json-framework.prefer", "fastjson2");
        long start = System.nanoTime();
        ApplicationConfig application = new ApplicationConfig(args[1]);
        application.setQosEnable(false);
        RegistryConfig registry = new RegistryConfig(System.getenv("DUBBO_REGISTRY"));
        registry.setUsername(System.getenv("COMPAT_USER"));
        registry.setPassword(System.getenv("COMPAT_PASSWORD"));
        DubboBootstrap bootstrap = DubboBootstrap.getInstance().application(application).registry(registry);
        List<ReferenceConfig<Greeting>> references = new ArrayList<>();
        for (String name : Services.names(Integer.parseInt(args[2]))) {
            if (args[0].equals("provider")) {
                bootstrap.service(service(name));
            } else {
                references.add(reference(name));
            }
        }
        if (args[0].equals("provider")) {
            // With -1, Dubbo looks for a free port.
            bootstrap.protocol(new ProtocolConfig("dubbo", -1));
        }
        references.forEach(bootstrap::reference);
        bootstrap.start();
        List<Greeting> services = new ArrayList<>();
        references.forEach(reference -> services.add(reference.get()));
        System.out.println("ready " + (System.nanoTime() - start) / 1_000_000);
        answer(services);
        bootstrap.stop();
        System.exit(0);
    }

    private static ServiceConfig<Greeting> service(String name) {
        ServiceConfig<Greeting> service = new ServiceConfig<>();
        service.setInterface(name);
        service.setRef(new Services.Greeter());
        return service;
    }

    private static ReferenceConfig<Greeting> reference(String name) {
        ReferenceConfig<Greeting> reference = new ReferenceConfig<>();
        reference.setInterface(name);
        reference.setCheck(false);
        return reference;
    }

    private static void answer(List<Greeting> services) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            if (line.startsWith("export ")) {
                service(line.substring("export ".length())).export();
                System.out.println("said exported");
                continue;
            }
            try {
                System.out.println("said " + services.get(Integer.parseInt(line) - 1).greet(line));
            } catch (RuntimeException error) {
                System.out.println("failed " + String.valueOf(error.getMessage()).split("\n")[0]);
            }
        }
    }
}
