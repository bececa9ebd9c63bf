import com.alibaba.cloud.nacos.client.NacosPropertySource;
import com.alibaba.cloud.nacos.parser.NacosDataParserHandler;
import java.io.IOException;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.Date;
import java.util.Enumeration;
import java.util.List;
import java.util.Map;
import org.springframework.boot.context.config.ConfigDataEnvironmentPostProcessor;
import org.springframework.boot.context.properties.bind.Bindable;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.core.env.AbstractEnvironment;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.EnumerablePropertySource;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.PropertySource;
import org.springframework.core.io.DefaultResourceLoader;

/** Reads the same input as Keys.java. Prints the values that an application gets from each text, in each way of loading, and a NUL. */
public class Effective {
  private static final List<String> ACTIVE_PROFILES = List.of("default", "prod", "test", "prod,eu");

  /** Hides the extensions of Spring Cloud Alibaba from Spring Boot, because they need a server. */
  private static final ClassLoader ONLY_BOOT = new ClassLoader(Effective.class.getClassLoader()) {
    @Override
    public Enumeration<URL> getResources(String name) throws IOException {
      List<URL> all = Collections.list(super.getResources(name));
      all.removeIf(url -> url.getPath().contains("spring-alibaba"));
      return Collections.enumeration(all);
    }
  };

  public static void main(String[] arguments) throws Exception {
    StringBuilder printed = new StringBuilder();
    for (String entry : Files.readString(Path.of(arguments[0])).split("\0", -1)) {
      String[] parts = entry.split(" ", 2);
      String extension = parts[0].toLowerCase();
      Path file = Files.writeString(Files.createTempFile("effective", "." + extension), parts[1]);
      try {
        print("bootstrap", merged(parts[1], extension), printed);
        for (String profiles : ACTIVE_PROFILES) {
          print("import " + profiles, imported(file, profiles), printed);
        }
      } finally {
        Files.delete(file);
      }
      printed.append('\0');
    }
    System.out.print(printed);
  }

  private static ConfigurableEnvironment merged(String text, String extension) throws IOException {
    ConfigurableEnvironment environment = new AbstractEnvironment() {};
    List<PropertySource<?>> documents = NacosDataParserHandler.getInstance().parseNacosData("test", text, extension);
    environment.getPropertySources().addFirst(new NacosPropertySource(documents, "G", "test", new Date(), false));
    return environment;
  }

  private static ConfigurableEnvironment imported(Path file, String profiles) {
    ConfigurableEnvironment environment = new AbstractEnvironment() {};
    Map<String, Object> options = Map.of("spring.config.import", "file:" + file, "spring.config.location", "", "spring.profiles.active", profiles);
    environment.getPropertySources().addFirst(new MapPropertySource("options", options));
    ConfigDataEnvironmentPostProcessor.applyTo(environment, new DefaultResourceLoader(ONLY_BOOT), null);
    return environment;
  }

  /** Prints each value as a placeholder gets it, and as a bean gets it. A list is one value. */
  private static void print(String way, ConfigurableEnvironment environment, StringBuilder printed) {
    ConfigurationPropertySources.attach(environment);
    environment.setIgnoreUnresolvableNestedPlaceholders(true);
    Binder binder = Binder.get(environment);
    for (PropertySource<?> source : environment.getPropertySources()) {
      if (!(source instanceof EnumerablePropertySource<?> listed)) {
        continue;
      }
      for (String name : listed.getPropertyNames()) {
        if (name.startsWith("spring.")) {
          continue;
        }
        String dashed = name.replaceAll("\\[.*", "").replaceAll("_|(?=[A-Z])", "-").toLowerCase();
        printed.append(way + " bean " + dashed + "=" + binder.bind(dashed, Bindable.listOf(String.class)).orElse(List.of()) + "\n");
        printed.append(way + " placeholder " + name + "=" + environment.getProperty(name) + "\n");
      }
    }
  }
}
