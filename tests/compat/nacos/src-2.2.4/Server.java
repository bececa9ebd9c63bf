import com.alibaba.nacos.core.code.ControllerMethodsCache;
import javax.annotation.PostConstruct;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.autoconfigure.ldap.LdapAutoConfiguration;
import org.springframework.scheduling.annotation.EnableScheduling;

/** Starts Nacos 2. Its own main class belongs to the console, which is not on Maven Central. */
@EnableScheduling
@SpringBootApplication(scanBasePackages = "com.alibaba.nacos", exclude = LdapAutoConfiguration.class)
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

    public static void main(String[] arguments) throws ReflectiveOperationException {
        Loopback.replaceWildcard();
        SpringApplication.run(Server.class, arguments);
    }
}
