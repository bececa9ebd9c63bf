import java.net.HttpURLConnection;
import java.net.URI;
import org.apache.skywalking.apm.agent.core.context.CarrierItem;
import org.apache.skywalking.apm.agent.core.context.ContextCarrier;
import org.apache.skywalking.apm.agent.core.context.ContextManager;

/**
 * Begins a trace each second with SkyWalking's agent, and calls the next service: {@code Gateway NEXT_PORT}. The agent has no plugins
 * here, so this program makes the calls that they would make.
 */
public final class Gateway {
    public static void main(String[] arguments) throws Exception {
        String next = "127.0.0.1:" + arguments[0];
        while (true) {
            ContextManager.createEntrySpan("GET:/java", null);
            ContextCarrier carrier = new ContextCarrier();
            ContextManager.createExitSpan("/java", carrier, next);
            HttpURLConnection call = (HttpURLConnection) URI.create("http://" + next + "/java").toURL().openConnection();
            for (CarrierItem item = carrier.items(); item.hasNext(); ) {
                item = item.next();
                call.setRequestProperty(item.getHeadKey(), item.getHeadValue());
            }
            call.getResponseCode();
            ContextManager.stopSpan();
            ContextManager.activeSpan().errorOccurred().log(new IllegalStateException("out of stock"));
            ContextManager.stopSpan();
            Thread.sleep(1_000);
        }
    }
}
