import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import com.alibaba.nacos.api.naming.pojo.Instance;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** An application with Nacos's client 1.x, 2.x or 3.x. programs.py describes its commands and its output. */
public final class App {
    private static ConfigService configs;

    private App() {}

    /** Connects on the first use, so that other applications have only the connection for naming. */
    private static ConfigService configs(Properties settings) throws Exception {
        if (configs == null) {
            configs = NacosFactory.createConfigService(settings);
        }
        return configs;
    }

    private static void listen(ConfigService service, String id) throws Exception {
        service.addListener(id, "G", new AbstractListener() {
            @Override
            public void receiveConfigInfo(String content) {
                System.out.println("value " + id + " " + content);
            }
        });
    }

    private static void print(String service, List<Instance> instances) {
        StringBuilder line = new StringBuilder("list " + service);
        for (Instance instance : instances) {
            if (instance.isHealthy() && instance.isEnabled()) {
                line.append(' ').append(instance.getPort());
            }
        }
        System.out.println(line);
    }

    private static void look(NamingService naming, String service) {
        try {
            print(service, naming.selectInstances(service, true));
        } catch (Exception error) {
            System.out.println("error " + error.toString().replace('\n', ' '));
        }
    }

    private static void register(NamingService naming, String[] words) throws Exception {
        List<Instance> instances = new ArrayList<>();
        for (int at = 2; at < words.length; at++) {
            Instance instance = new Instance();
            instance.setIp("127.0.0.1");
            instance.setPort(Integer.parseInt(words[at]));
            instance.setClusterName("DEFAULT");
            instances.add(instance);
        }
        if (instances.size() == 1) {
            naming.registerInstance(words[1], instances.get(0));
        } else {
            // The client 1.x has no batches.
            NamingService.class.getMethod("batchRegisterInstance", String.class, String.class, List.class)
                    .invoke(naming, words[1], "DEFAULT_GROUP", instances);
        }
    }

    public static void main(String[] arguments) throws Exception {
        System.setProperty("project.name", arguments[0]);
        Properties settings = new Properties();
        settings.put("serverAddr", arguments[1]);
        if (System.getenv("COMPAT_USER") != null) {
            settings.put("username", System.getenv("COMPAT_USER"));
            settings.put("password", System.getenv("COMPAT_PASSWORD"));
        }
        NamingService naming = NacosFactory.createNamingService(settings);
        ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "register" -> register(naming, words);
                case "deregister" -> naming.deregisterInstance(words[1], "127.0.0.1", Integer.parseInt(words[2]));
                case "watch" -> naming.subscribe(words[1], event -> print(words[1], ((NamingEvent) event).getInstances()));
                case "look" -> timer.scheduleWithFixedDelay(() -> look(naming, words[1]), 0, 200, TimeUnit.MILLISECONDS);
                case "listen" -> listen(configs(settings), words[1]);
                case "publish" -> System.out.println("value published " + configs(settings).publishConfig(words[1], "G", words[2]));
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("done");
        }
        Runtime.getRuntime().halt(0);
    }
}
