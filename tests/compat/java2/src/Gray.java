import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.common.utils.MD5Utils;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Gray versions, with a plain client on the first node and one with a label on the second. */
final class Gray {
    private static final String ID = "gray-" + Clients.RUN;
    private static final HttpClient HTTP = HttpClient.newHttpClient();

    private Gray() {}

    private static String call(String method, String path, String query) throws Exception {
        String user = System.getenv("COMPAT_USER");
        String login = user == null ? "" : "&username=" + user + "&password=" + URLEncoder.encode(System.getenv("COMPAT_PASSWORD"), StandardCharsets.UTF_8);
        URI uri = URI.create("http://" + Clients.NODES[0] + "/nacos/v1/cs/configs" + path + "?dataId=" + ID + "&group=" + Clients.GROUP + login + "&" + query);
        HttpRequest request = HttpRequest.newBuilder(uri).version(HttpClient.Version.HTTP_1_1).method(method, HttpRequest.BodyPublishers.noBody()).build();
        HttpResponse<String> answer = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
        Report.check(answer.statusCode() == 200, answer.body());
        return answer.body();
    }

    private static List<String> listen(String node, String lane) throws Exception {
        Properties properties = Clients.properties(node);
        properties.put("nacos.app.conn.labels", "lane=" + lane);
        List<String> told = new CopyOnWriteArrayList<>();
        NacosFactory.createConfigService(properties).addListener(ID, Clients.GROUP, new AbstractListener() {
            @Override
            public void receiveConfigInfo(String content) {
                told.add(content);
            }
        });
        return told;
    }

    private static void told(List<String> told, String texts) throws Exception {
        Report.eventually(texts, 20000, () -> String.join(" ", told).equals(texts));
    }

    static void play() throws Exception {
        List<String> plain = listen(Clients.NODES[0], "plain");
        List<String> blue = listen(Clients.NODES[1], "blue");
        call("POST", "", "content=main");
        told(plain, "main");
        told(blue, "main");
        call("POST", "", "content=tagged&tag=other");
        call("POST", "", "content=gray&grayName=blue&grayRuleExp=lane%3Dblue");
        told(blue, "main gray");
        Matcher address = Pattern.compile("Status\":\\{\"([^\"]+)").matcher(call("GET", "/listener", ""));
        Report.check(address.find(), "no listener is listed");
        call("POST", "", "content=beta&betaIps=" + address.group(1));
        told(plain, "main beta");
        told(blue, "main gray beta");
        call("DELETE", "", "beta=true");
        told(blue, "main gray beta gray");
        call("DELETE", "", "grayName=blue");
        told(plain, "main beta main");
        told(blue, "main gray beta gray main");
        String md5 = MD5Utils.md5Hex("main", "UTF-8");
        Report.eventually("the node knows that both have it", 20000, () -> call("GET", "/listener", "").contains(md5));
    }
}
