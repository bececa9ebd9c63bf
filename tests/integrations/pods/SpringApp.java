package pods;

import java.io.File;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Configuration;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A provider that knows nothing of muster. It warms up until the file POD.ready exists, and fails its requests meanwhile. */
@Configuration(proxyBeanMethods = false)
@EnableAutoConfiguration
@RestController
public class SpringApp {
    private static final String POD = System.getProperty("pod");

    public static void main(String[] args) {
        SpringApplication.run(SpringApp.class, args);
    }

    @GetMapping("/who")
    public ResponseEntity<String> who() {
        return ResponseEntity.status(new File(POD + ".ready").exists() ? 200 : 503).body(POD);
    }
}
