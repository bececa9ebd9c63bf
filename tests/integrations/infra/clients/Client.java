import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import java.io.StringReader;
import java.util.Arrays;
import java.util.Properties;

/** The client of test_one_port.py. Its arguments are properties of the client, as NAME=VALUE. It ends together with its input. */
public final class Client {
    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        properties.load(new StringReader(String.join("\n", arguments)));
        NamingService client = NacosFactory.createNamingService(properties);
        while (!"UP".equals(client.getServerStatus())) {
            Thread.sleep(100);
        }
        client.subscribe("shared", event -> {
            int[] ports = ((NamingEvent) event).getInstances().stream().mapToInt(instance -> instance.getPort()).toArray();
            System.out.println("ports " + Arrays.toString(ports));
        });
        client.registerInstance("shared", "127.0.0.1", 1);
        System.in.read();
        System.exit(0);
    }
}
