import com.alibaba.nacos.auth.AuthManager;
import com.alibaba.nacos.auth.model.Permission;
import com.alibaba.nacos.auth.model.User;
import com.alibaba.nacos.core.code.ControllerMethodsCache;
import javax.annotation.PostConstruct;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.actuate.autoconfigure.security.servlet.ManagementWebSecurityAutoConfiguration;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.security.servlet.SecurityAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.annotation.EnableScheduling;

/** Starts Nacos 1 without logins. These and its own main class belong to the console, which is not on Maven Central. */
@EnableScheduling
@SpringBootApplication(
        scanBasePackages = "com.alibaba.nacos",
        exclude = {SecurityAutoConfiguration.class, ManagementWebSecurityAutoConfiguration.class})
public class Server {
    private final ControllerMethodsCache methods;

    public Server(ControllerMethodsCache methods) {
        this.methods = methods;
    }

    /** Nacos's filters answer 501 for the paths of other controllers. */
    @PostConstruct
    public void registerControllers() {
        methods.initClassMethod("com.alibaba.nacos.core.controller");
        methods.initClassMethod("com.alibaba.nacos.naming.controllers");
        methods.initClassMethod("com.alibaba.nacos.config.server.controller");
    }

    /** Nacos needs one, but calls it only if logins are on. */
    @Bean
    public static AuthManager noLogins() {
        return new AuthManager() {
            @Override
            public User login(Object request) {
                throw new UnsupportedOperationException("this build has no logins");
            }

            @Override
            public void auth(Permission permission, User user) {
                throw new UnsupportedOperationException("this build has no logins");
            }
        };
    }

    public static void main(String[] arguments) throws ReflectiveOperationException {
        Loopback.replaceWildcard();
        SpringApplication.run(Server.class, arguments);
    }
}
