import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import java.io.StringReader;
import java.util.Properties;
import java.util.Scanner;

/** The client of test_approval.py. It listens to orders.yaml, and publishes each line of its input. Arguments are properties, as NAME=VALUE. */
public final class Listener {
    private static final String ID = "orders.yaml";
    private static final String GROUP = "DEFAULT_GROUP";

    public static void main(String[] arguments) throws Exception {
        Properties properties = new Properties();
        properties.load(new StringReader(String.join("\n", arguments)));
        ConfigService client = NacosFactory.createConfigService(properties);
        client.addListener(ID, GROUP, new AbstractListener() {
            @Override
            public void receiveConfigInfo(String content) {
                System.out.println("received " + String.valueOf(content).replace("\n", "|"));
            }
        });
        Scanner input = new Scanner(System.in);
        while (input.hasNextLine()) {
            System.out.println("published " + client.publishConfig(ID, GROUP, input.nextLine().replace("|", "\n"), "yaml"));
        }
        System.exit(0);
    }
}
