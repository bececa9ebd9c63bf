import com.alibaba.nacos.api.PropertyKeyConst;
import com.alibaba.nacos.api.naming.NamingFactory;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.pojo.Instance;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;

/** An operator who lists the instances of a namespace, and switches them off and on with the requests of a script. */
final class Operator {
    private static final String USER = System.getenv("COMPAT_USER");
    private static final String PASSWORD = System.getenv("COMPAT_PASSWORD");

    private final HttpClient http = HttpClient.newHttpClient();
    private final NamingService naming;

    Operator(String nodes) throws Exception {
        Properties properties = new Properties();
        properties.put(PropertyKeyConst.SERVER_ADDR, nodes);
        properties.put(PropertyKeyConst.NAMESPACE, Running.NAMESPACE);
        if (USER != null) {
            properties.put(PropertyKeyConst.USERNAME, USER);
            properties.put(PropertyKeyConst.PASSWORD, PASSWORD);
        }
        naming = NamingFactory.createNamingService(properties);
    }

    /** The enabled instances of all services. A Dubbo 3 provider is an instance of its application and of each of its interfaces. */
    Map<String, Instance> instances() throws Exception {
        Map<String, Instance> found = new TreeMap<>();
        for (String service : naming.getServicesOfServer(1, 1000).getData()) {
            for (Instance instance : naming.getAllInstances(service, new ArrayList<>(), false)) {
                found.put(service, instance);
            }
        }
        return found;
    }

    /** Names nothing but the address, so everything else has to stay as it is. */
    void enable(Map<String, Instance> instances, boolean enabled) throws Exception {
        for (Map.Entry<String, Instance> entry : instances.entrySet()) {
            URI uri = URI.create(address(entry.getKey(), entry.getValue()) + "&enabled=" + enabled);
            HttpRequest request = HttpRequest.newBuilder(uri).PUT(HttpRequest.BodyPublishers.noBody()).build();
            HttpResponse<String> response = http.send(request, HttpResponse.BodyHandlers.ofString());
            Report.check(response.body().equals("ok"), response.statusCode() + " " + response.body());
        }
    }

    /** What a node knows of an instance, also of a disabled one. */
    String detail(String service, Instance instance) throws Exception {
        URI uri = URI.create(address(service, instance));
        return http.send(HttpRequest.newBuilder(uri).build(), HttpResponse.BodyHandlers.ofString()).body();
    }

    private static String address(String service, Instance instance) {
        return "http://" + Running.NODES.split(",")[0] + "/nacos/v1/ns/instance?namespaceId=" + Running.NAMESPACE
                + "&serviceName=" + encoded(service) + "&ip=" + instance.getIp() + "&port=" + instance.getPort()
                + (USER == null ? "" : "&username=" + encoded(USER) + "&password=" + encoded(PASSWORD));
    }

    private static String encoded(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8);
    }
}
