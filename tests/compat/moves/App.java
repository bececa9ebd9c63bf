import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingService;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** An application with Nacos's client for Java. run.py describes its commands and its output. */
public final class App {
    private static final int BURST_MAX = 2000;
    private static NamingService naming;
    private static int port;
    private static int tried;
    private static volatile boolean isResting;

    private interface Call {
        void run() throws NacosException;
    }

    private App() {}

    private static void attempt(Call call) {
        try {
            call.run();
        } catch (NacosException error) {
            System.out.println("error " + error.toString().replace('\n', ' '));
        }
    }

    private static void look() throws NacosException {
        naming.getAllInstances("shop", false);
        StringBuilder line = new StringBuilder("list shop");
        naming.getAllInstances("shop", true).forEach(instance -> line.append(' ').append(instance.getPort()));
        System.out.println(line);
    }

    private static void burst() {
        for (tried = 0; !isResting && tried < BURST_MAX; tried++) {
            attempt(() -> naming.registerInstance("burst-" + port + "-" + tried, "127.0.0.1", port));
        }
    }

    public static void main(String[] arguments) throws Exception {
        port = Integer.parseInt(arguments[1]);
        naming = NacosFactory.createNamingService(arguments[0]);
        naming.registerInstance("shop", "127.0.0.1", port);
        NacosFactory.createConfigService(arguments[0]).addListener("color", "G", new AbstractListener() {
            @Override
            public void receiveConfigInfo(String content) {
                System.out.println("value color " + content);
            }
        });
        Thread bursting = null;
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            switch (line) {
                case "start" -> { }
                case "call" -> Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(
                        () -> attempt(App::look), 0, 200, TimeUnit.MILLISECONDS);
                case "burst" -> {
                    isResting = false;
                    bursting = new Thread(App::burst);
                    bursting.start();
                }
                case "rest" -> {
                    isResting = true;
                    bursting.join();
                    System.out.println("value tried " + tried);
                }
                case "clear" -> {
                    for (int number = 0; number < tried; number++) {
                        naming.deregisterInstance("burst-" + port + "-" + number, "127.0.0.1", port);
                    }
                }
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("done");
        }
        Runtime.getRuntime().halt(0);
    }
}
