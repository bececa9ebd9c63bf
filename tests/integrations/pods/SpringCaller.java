package pods;

import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/** An application that knows nothing of muster. For each request, it calls the service {@code provider} through Spring's load balancer. */
@Configuration
@EnableAutoConfiguration
@RestController
public class SpringCaller {
    @Value("${provider}")
    private String provider;

    public static void main(String[] args) {
        SpringApplication.run(SpringCaller.class, args);
    }

    @Bean
    @LoadBalanced
    RestTemplate template() {
        return new RestTemplate();
    }

    @GetMapping("/who")
    public String who() {
        return template().getForObject("http://" + provider + "/who", String.class);
    }
}
