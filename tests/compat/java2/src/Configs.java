import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.common.utils.MD5Utils;

/** Configurations, with one client on the first node and one on the second. */
final class Configs {
    private static final String ID = "compat-" + Clients.RUN + ".yaml";
    private static final String GROUP = Clients.GROUP;

    private Configs() {}

    private static String read(ConfigService service) throws Exception {
        return service.getConfig(ID, GROUP, 3000);
    }

    static void play() throws Exception {
        ConfigService first = NacosFactory.createConfigService(Clients.properties(Clients.NODES[0]));
        ConfigService second = NacosFactory.createConfigService(Clients.properties(Clients.NODES[1]));
        Report.run("config_publish", () -> {
            Report.check(read(first) == null, "there is one already");
            Report.check(first.publishConfig(ID, GROUP, "text: grün", "yaml"), "not published");
            Report.eventually("the text on another node", 20000, () -> "text: grün".equals(read(second)));
            return null;
        });
        Report.run("config_listen", () -> {
            String[] told = {null};
            second.addListener(ID, GROUP, new AbstractListener() {
                @Override
                public void receiveConfigInfo(String content) {
                    told[0] = content;
                }
            });
            Thread.sleep(1000);
            long start = System.nanoTime();
            Report.check(first.publishConfig(ID, GROUP, "text: red"), "not published");
            Report.eventually("the listener is called", 20000, () -> "text: red".equals(told[0]));
            return new Report.Outcome(Report.since(start), "published on another node, until the listener was called");
        });
        Report.run("config_compare", () -> {
            String seen = MD5Utils.md5Hex("text: red", "UTF-8");
            Report.check(!first.publishConfigCas(ID, GROUP, "late", MD5Utils.md5Hex("text: grün", "UTF-8")), "replaced what it had not seen");
            Report.check(second.publishConfigCas(ID, GROUP, "text: blue", seen), "did not replace what it had seen");
            Report.eventually("the new text", 20000, () -> "text: blue".equals(read(first)));
            return null;
        });
        Report.run("config_remove", () -> {
            Report.check(first.removeConfig(ID, GROUP), "not removed");
            Report.eventually("nothing on another node", 20000, () -> read(second) == null);
            return null;
        });
        // 2.0 sends no labels.
        if (!Clients.VERSION.startsWith("2.0")) {
            Report.run("config_gray", () -> {
                Gray.play();
                return null;
            });
        }
    }
}
