package hoxton;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Configuration;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.oauth2.config.annotation.web.configuration.EnableResourceServer;
import org.springframework.security.oauth2.config.annotation.web.configuration.ResourceServerConfigurerAdapter;
import org.springframework.security.oauth2.provider.OAuth2Authentication;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A resource server that asks `check_token` about each token. It has Spring's default resource id. */
@Configuration
@EnableAutoConfiguration
@EnableResourceServer
@RestController
public class Provider extends ResourceServerConfigurerAdapter {
    public static void main(String[] args) {
        SpringApplication.run(Provider.class, args);
    }

    @Override
    public void configure(HttpSecurity http) throws Exception {
        http.authorizeRequests().anyRequest().access("#oauth2.hasScope('read')");
    }

    @GetMapping("/who")
    public String who(OAuth2Authentication caller) {
        return caller.getName() + " " + caller.getAuthorities();
    }
}
