import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import java.util.Properties;

/** Nacos's client alone. run.py describes what an application does. */
public final class App {
    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        settings.put("serverAddr", "https://registry.example:443");
        settings.put("username", "USER");
        settings.put("password", "PASSWORD");
        System.out.println(NacosFactory.createConfigService(settings).getConfig("tls.properties", "DEFAULT_GROUP", 30_000));
        var naming = NacosFactory.createNamingService(settings);
        naming.subscribe("SERVICE", event -> {
            if (!((NamingEvent) event).getInstances().isEmpty()) {
                System.out.println("found itself");
            }
        });
        naming.registerInstance("SERVICE", "127.0.0.1", 1);
        Thread.currentThread().join();
    }
}
