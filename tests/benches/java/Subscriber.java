import com.alibaba.nacos.api.naming.NamingFactory;
import com.alibaba.nacos.api.naming.listener.NamingEvent;
import com.alibaba.nacos.api.naming.pojo.Instance;

/** Subscribes to a service and prints the lowest port of each list, until its input ends. Arguments: server, service. */
public class Subscriber {
    public static void main(String[] arguments) throws Exception {
        NamingFactory.createNamingService(arguments[0]).subscribe(arguments[1], event ->
            ((NamingEvent) event).getInstances().stream().mapToInt(Instance::getPort).min()
                .ifPresent(port -> System.out.println("lowest port " + port)));
        System.in.read();
        System.exit(0);
    }
}
