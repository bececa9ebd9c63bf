import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractFuzzyWatchEventWatcher;
import com.alibaba.nacos.api.config.listener.ConfigFuzzyWatchChangeEvent;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;

/** Watches for configurations by a pattern of their ids, while a client on another node publishes them. */
final class FuzzyConfigs {
    private static final String FAMILY = "compat-fuzzy-" + Clients.RUN + "-";

    private FuzzyConfigs() {}

    static void play() {
        Report.run("config_fuzzy_watch", () -> {
            ConfigService publisher = NacosFactory.createConfigService(Clients.properties(Clients.NODES[0]));
            ConfigService watcher = NacosFactory.createConfigService(Clients.properties(Clients.NODES[1]));
            Set<String> seen = ConcurrentHashMap.newKeySet();
            publisher.publishConfig(FAMILY + "old", Clients.GROUP, "a");
            Report.eventually("the first one", 20000, () -> watcher.getConfig(FAMILY + "old", Clients.GROUP, 3000) != null);
            Set<String> keys = watcher.fuzzyWatchWithGroupKeys(FAMILY + "*", Clients.GROUP, new AbstractFuzzyWatchEventWatcher() {
                @Override
                public void onEvent(ConfigFuzzyWatchChangeEvent event) {
                    seen.add(event.getChangedType() + " " + event.getDataId().replace(FAMILY, ""));
                }
            }).get(20, TimeUnit.SECONDS);
            Report.check(keys.size() == 1, "the configurations at first are " + keys);
            publisher.publishConfig("compat-other-" + Clients.RUN, Clients.GROUP, "b");
            publisher.publishConfig(FAMILY + "new", Clients.GROUP, "c");
            publisher.removeConfig(FAMILY + "old", Clients.GROUP);
            Set<String> expected = Set.of("ADD_CONFIG old", "ADD_CONFIG new", "DELETE_CONFIG old");
            Report.eventually("all events", 20000, () -> seen.containsAll(expected));
            Report.check(seen.equals(expected), "told of " + seen);
            return null;
        });
    }
}
