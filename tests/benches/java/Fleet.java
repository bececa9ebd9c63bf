import com.alibaba.nacos.api.naming.NamingFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import com.alibaba.nacos.api.naming.pojo.Instance;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.Scanner;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Clients with one instance and 20 subscriptions each. Arguments: servers, number of clients.
 *
 * <p>Each line of the input has a number of seconds and of changes in a second. After the start and after each line, it prints the
 * delays in microseconds: of each client's start, or from each registration to each listener.
 */
public class Fleet {
    private static final int SUBSCRIPTIONS = 20;
    private static final int SERVICES = 100;
    private static final Queue<Long> DELAYS = new ConcurrentLinkedQueue<>();

    public static void main(String[] arguments) throws Exception {
        List<NamingService> clients = new ArrayList<>();
        List<Long> starts = new ArrayList<>();
        for (int number = 0; number < Integer.parseInt(arguments[1]); number++) {
            long begun = System.nanoTime();
            NamingService client = NamingFactory.createNamingService(arguments[0]);
            client.registerInstance(service(number), instance(number));
            for (int nth = 0; nth < SUBSCRIPTIONS; nth++) {
                subscribe(client, service(number * SUBSCRIPTIONS + nth));
            }
            clients.add(client);
            starts.add((System.nanoTime() - begun) / 1_000);
        }
        System.out.println("delays " + starts);
        Scanner input = new Scanner(System.in);
        int turn = 0;
        while (input.hasNextLong()) {
            long seconds = input.nextLong();
            long rate = input.nextLong();
            long begun = System.nanoTime();
            DELAYS.clear();
            for (long change = 0; change < seconds * rate; change++, turn++) {
                TimeUnit.NANOSECONDS.sleep(begun + change * 1_000_000_000L / rate - System.nanoTime());
                // Ten instances leave, and then they come back. So no server can merge two changes into one push.
                int number = (turn / 20 * 10 + turn % 10) % clients.size();
                if (turn % 20 < 10) {
                    clients.get(number).deregisterInstance(service(number), instance(number));
                } else {
                    clients.get(number).registerInstance(service(number), instance(number));
                }
            }
            TimeUnit.NANOSECONDS.sleep(begun + seconds * 1_000_000_000L - System.nanoTime());
            System.out.println("delays " + DELAYS);
        }
        System.exit(0);
    }

    private static String service(int number) {
        return "java-" + number % SERVICES;
    }

    private static Instance instance(int number) {
        Instance instance = new Instance();
        instance.setIp("127.0.0.1");
        instance.setPort(1 + number);
        instance.addMetadata("born", Long.toString(System.nanoTime()));
        return instance;
    }

    private static void subscribe(NamingService client, String service) throws Exception {
        AtomicLong seen = new AtomicLong(System.nanoTime());
        client.subscribe(service, event -> {
            for (Instance instance : ((NamingEvent) event).getInstances()) {
                long born = Long.parseLong(instance.getMetadata().get("born"));
                if (seen.getAndAccumulate(born, Math::max) < born) {
                    DELAYS.add((System.nanoTime() - born) / 1_000);
                }
            }
        });
    }
}
