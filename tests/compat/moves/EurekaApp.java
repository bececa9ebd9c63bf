import com.netflix.appinfo.ApplicationInfoManager;
import com.netflix.appinfo.InstanceInfo.InstanceStatus;
import com.netflix.appinfo.MyDataCenterInstanceConfig;
import com.netflix.appinfo.providers.EurekaConfigBasedInstanceInfoProvider;
import com.netflix.discovery.DefaultEurekaClientConfig;
import com.netflix.discovery.DiscoveryClient;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** An application with Eureka's client and its default intervals. run.py describes its commands and its output. */
public final class EurekaApp {
    private EurekaApp() {}

    public static void main(String[] arguments) throws Exception {
        System.setProperty("eureka.serviceUrl.default", arguments[0].replaceAll("[^,]+", "http://$0/eureka/"));
        System.setProperty("eureka.name", "shop");
        System.setProperty("eureka.port", arguments[1]);
        System.setProperty("eureka.instanceId", arguments[1]);
        var instance = new MyDataCenterInstanceConfig() {
            @Override
            public String getIpAddress() {
                return "127.0.0.1";
            }

            @Override
            public String getHostName(boolean refresh) {
                return getIpAddress();
            }
        };
        var manager = new ApplicationInfoManager(instance, new EurekaConfigBasedInstanceInfoProvider(instance).get());
        var client = new DiscoveryClient(manager, new DefaultEurekaClientConfig());
        manager.setInstanceStatus(InstanceStatus.UP);
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(
                () -> System.out.println("value color " + (client.getApplication("green") == null ? "red" : "green")),
                0, 200, TimeUnit.MILLISECONDS);
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        while (lines.readLine() != null) {
            System.out.println("done");
        }
        Runtime.getRuntime().halt(0);
    }
}
