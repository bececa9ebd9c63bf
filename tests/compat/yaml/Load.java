import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import org.springframework.boot.env.YamlPropertySourceLoader;
import org.springframework.core.io.ByteArrayResource;

/** Reads a file of texts that are separated by NUL. Prints + for each that Spring loads, and - for the others. */
public class Load {
  public static void main(String[] arguments) throws Exception {
    StringBuilder verdicts = new StringBuilder();
    for (String text : Files.readString(Path.of(arguments[0])).split("\0", -1)) {
      try {
        new YamlPropertySourceLoader().load("test", new ByteArrayResource(text.getBytes(StandardCharsets.UTF_8)));
        verdicts.append('+');
      } catch (RuntimeException | StackOverflowError refused) {
        verdicts.append('-');
      }
    }
    System.out.print(verdicts);
  }
}
