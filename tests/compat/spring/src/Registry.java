package compat;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.stream.Collectors;

/** Where the registry is, in the settings of each client. */
final class Registry {
    private static final String[] NODES = System.getenv("COMPAT_NODES").split(",");
    /** {@code USER:PASSWORD@}, if the nodes want a login. Nacos's client takes it from the environment. */
    private static final String LOGIN = System.getenv("COMPAT_USER") == null ? "" : encoded("COMPAT_USER") + ":" + encoded("COMPAT_PASSWORD") + "@";

    /** The header for requests to a node, or nothing. */
    static final String AUTHORIZATION = System.getenv("COMPAT_USER") == null ? "" : "Basic " + Base64.getEncoder()
            .encodeToString((System.getenv("COMPAT_USER") + ":" + System.getenv("COMPAT_PASSWORD")).getBytes(StandardCharsets.UTF_8));

    private Registry() {}

    private static String encoded(String variable) {
        return URLEncoder.encode(System.getenv(variable), StandardCharsets.UTF_8).replace("+", "%20");
    }

    static List<String> nacos() {
        return List.of("--spring.cloud.nacos.discovery.server-addr=" + String.join(",", NODES));
    }

    /** The URL of a path with a query at the first node, with the login if there is one. */
    static String nacosUrl(String query) {
        return "http://" + NODES[0] + query + (LOGIN.isEmpty() ? "" : "&username=" + encoded("COMPAT_USER") + "&password=" + encoded("COMPAT_PASSWORD"));
    }

    /** All nodes, for Eureka's client. */
    static List<String> eureka() {
        String all = Arrays.stream(NODES).map(Registry::eurekaAt).collect(Collectors.joining(","));
        return eureka("--eureka.client.service-url.defaultZone=" + all);
    }

    /** Shorter times than by default: a killed provider leaves after 10 s. */
    static List<String> eureka(String... addresses) {
        return eureka(10, addresses);
    }

    /** A killed provider leaves after its lease. The id is not the port, which the system chooses. */
    static List<String> eureka(int leaseSeconds, String... addresses) {
        List<String> settings = new ArrayList<>(Arrays.asList(addresses));
        settings.addAll(List.of("--eureka.client.registry-fetch-interval-seconds=1", "--eureka.instance.prefer-ip-address=true",
                "--eureka.instance.lease-renewal-interval-in-seconds=3", "--eureka.instance.lease-expiration-duration-in-seconds=" + leaseSeconds,
                "--eureka.instance.instance-id=${spring.application.name}:${random.value}"));
        return settings;
    }

    static String eurekaAt(String node) {
        return "http://" + LOGIN + node + "/eureka/";
    }

    /** Whether each node has at least so many instances of a service. Eureka's API lists those of both clients. */
    static boolean allNodesList(String service, int many) throws InterruptedException {
        try {
            for (String node : NODES) {
                if (Apps.get("http://" + node + "/eureka/apps/" + service, AUTHORIZATION).split("\"instanceId\"", -1).length - 1 < many) {
                    return false;
                }
            }
            return true;
        } catch (IOException unknown) {
            return false;
        }
    }

    static String node(int index) {
        return NODES[index % NODES.length];
    }
}
