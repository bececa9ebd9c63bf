import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.discovery.DiscoveryClient;

/** Spring Cloud, with Nacos or with Eureka. run.py describes what an application does. */
@EnableAutoConfiguration
public final class SpringApp {
    public static void main(String[] arguments) throws Exception {
        var context = SpringApplication.run(SpringApp.class, arguments);
        System.out.println("greeting=" + context.getEnvironment().getProperty("greeting"));
        while (context.getBean(DiscoveryClient.class).getInstances("SERVICE").isEmpty()) {
            Thread.sleep(200);
        }
        System.out.println("found itself");
    }
}
