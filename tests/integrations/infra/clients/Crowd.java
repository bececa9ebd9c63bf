import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.naming.NamingService;

/** The clients of test_moves.py: `Crowd SERVERS COUNT`. Each has a connection and an instance of its own. They end with the input. */
public final class Crowd {
    public static void main(String[] arguments) throws Exception {
        // The first client initializes what all clients of a process share.
        register(arguments[0], 1);
        for (int port = 2; port <= Integer.parseInt(arguments[1]); port++) {
            int own = port;
            new Thread(() -> register(arguments[0], own)).start();
        }
        System.in.read();
        System.exit(0);
    }

    private static void register(String servers, int port) {
        try {
            NamingService client = NacosFactory.createNamingService(servers);
            while (!"UP".equals(client.getServerStatus())) {
                Thread.sleep(100);
            }
            client.registerInstance("crowd", "127.0.0.1", port);
        } catch (Exception error) {
            // The client repeats a registration that has failed.
            error.printStackTrace();
        }
    }
}
