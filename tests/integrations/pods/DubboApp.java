package pods;

import com.sun.net.httpserver.HttpServer;
import java.io.File;
import java.net.InetSocketAddress;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/** {@code DubboApp provider|consumer REGISTRY PORT}. The provider is like {@code SpringApp}. The consumer calls it for each HTTP request. */
public final class DubboApp {
    private static final String POD = System.getProperty("pod");

    public interface Orders {
        String who();
    }

    public static final class Provider implements Orders {
        @Override
        public String who() {
            if (!new File(POD + ".ready").exists()) {
                throw new IllegalStateException("warming up");
            }
            return POD;
        }
    }

    public static void main(String[] args) throws Exception {
        // On JDK 25, Dubbo 3.3.6 fails if its search for a JSON library goes on to one that is missing.
        System.setProperty("dubbo.json-framework.prefer", "fastjson2");
        ApplicationConfig application = new ApplicationConfig(args[0]);
        application.setQosEnable(false);
        DubboBootstrap bootstrap = DubboBootstrap.getInstance().application(application).registry(new RegistryConfig(args[1]));
        int port = Integer.parseInt(args[2]);
        if (args[0].equals("provider")) {
            ServiceConfig<Orders> service = new ServiceConfig<>();
            service.setInterface(Orders.class);
            service.setRef(new Provider());
            // Otherwise a new provider gets almost no calls in its first minutes.
            service.setWarmup(0);
            bootstrap.protocol(new ProtocolConfig("dubbo", port)).service(service).start().await();
            return;
        }
        ReferenceConfig<Orders> reference = new ReferenceConfig<>();
        reference.setInterface(Orders.class);
        reference.setCheck(false);
        // A retry would hide a failed call. The timeout is for a busy machine.
        reference.setRetries(0);
        reference.setTimeout(25_000);
        bootstrap.reference(reference).start();
        Orders orders = reference.get();
        HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", port), 0);
        server.createContext("/who", exchange -> {
            int status = 200;
            String answer;
            try {
                answer = orders.who();
            } catch (RuntimeException error) {
                status = 503;
                answer = error.toString();
            }
            exchange.sendResponseHeaders(status, 0);
            exchange.getResponseBody().write(answer.getBytes());
            exchange.close();
        });
        server.start();
    }
}
