package hoxton;

import feign.RequestInterceptor;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.circuitbreaker.EnableCircuitBreaker;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.cloud.security.oauth2.client.feign.OAuth2FeignRequestInterceptor;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.config.annotation.web.configuration.WebSecurityConfigurerAdapter;
import org.springframework.security.oauth2.client.DefaultOAuth2ClientContext;
import org.springframework.security.oauth2.client.OAuth2RestTemplate;
import org.springframework.security.oauth2.client.token.grant.client.ClientCredentialsResourceDetails;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** Calls the provider by its name and with a token: through Feign, Hystrix and Ribbon, and through an `OAuth2RestTemplate`. */
@Configuration
@EnableAutoConfiguration
@EnableCircuitBreaker
@EnableFeignClients(clients = Consumer.Providers.class)
@Import({Consumer.Calls.class, Consumer.Fallback.class})
public class Consumer extends WebSecurityConfigurerAdapter {
    public static void main(String[] args) {
        SpringApplication.run(Consumer.class, args);
    }

    @Override
    protected void configure(HttpSecurity http) throws Exception {
        http.authorizeRequests().anyRequest().permitAll();
    }

    @Bean
    RequestInterceptor tokens(ClientCredentialsResourceDetails client) {
        return new OAuth2FeignRequestInterceptor(new DefaultOAuth2ClientContext(), client);
    }

    @Bean
    @LoadBalanced
    OAuth2RestTemplate template(ClientCredentialsResourceDetails client) {
        return new OAuth2RestTemplate(client);
    }

    @FeignClient(name = "provider", fallback = Fallback.class)
    interface Providers {
        @GetMapping("/who")
        String who();
    }

    static class Fallback implements Providers {
        @Override
        public String who() {
            return "fallback";
        }
    }

    @RestController
    static class Calls {
        @Autowired
        private Providers providers;
        @Autowired
        private OAuth2RestTemplate template;

        @GetMapping("/feign")
        String feign() {
            return providers.who();
        }

        @GetMapping("/template")
        String template() {
            return template.getForObject("http://provider/who", String.class);
        }
    }
}
