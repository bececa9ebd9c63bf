import java.util.Base64;
import java.util.Scanner;
import zipkin2.codec.SpanBytesDecoder;
import zipkin2.codec.SpanBytesEncoder;

/** Reads lines with bodies in Base64. Prints what Zipkin's decoder makes of each, in Base64, or an empty line if it refuses it. */
public final class Decoder {
    public static void main(String[] arguments) {
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
            byte[] body = Base64.getDecoder().decode(lines.nextLine());
            try {
                byte[] spans = SpanBytesEncoder.JSON_V2.encodeList(SpanBytesDecoder.JSON_V2.decodeList(body));
                System.out.println(Base64.getEncoder().encodeToString(spans));
            } catch (IllegalArgumentException refused) {
                System.out.println();
            }
        }
    }
}
