package shop;

import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/** An ordinary application of Spring Cloud Alibaba. It has a configuration, and calls other applications by their names. */
@SpringBootApplication
public class Shop {
    public static void main(String[] arguments) {
        SpringApplication.run(Shop.class, arguments);
    }

    @Bean
    @LoadBalanced
    RestTemplate template() {
        return new RestTemplate();
    }

    @RestController
    static class Routes {
        @Autowired Environment environment;
        @Autowired DiscoveryClient discovery;
        @Autowired RestTemplate template;

        @GetMapping("/colour")
        String colour() {
            return environment.getProperty("colour");
        }

        @GetMapping("/call/{name}")
        String call(@PathVariable String name) {
            // The load balancer keeps a list for 35 s, which would hide most gaps.
            if (discovery.getInstances(name).isEmpty()) {
                throw new IllegalStateException("no instance of " + name);
            }
            return template.getForObject("http://" + name + "/colour", String.class);
        }
    }
}
