import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.config.ConfigService;
import com.alibaba.nacos.api.config.listener.AbstractListener;
import com.alibaba.nacos.api.exception.NacosException;
import com.alibaba.nacos.api.naming.NamingService;
import com.alibaba.nacos.api.naming.pojo.Instance;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;

/**
 * Several applications in one JVM. Each has its own clients of Nacos, with default settings. jvms.py describes the output.
 *
 * <pre>
 * open APP SERVERS [USER PASSWORD]   creates an application
 * register APP SERVICE PORT          registers an instance
 * watch APP SERVICE                  subscribes, and reports each change of the healthy instances
 * begin-at APP PLACE                 lets a configuration client 1.x begin at this one of its servers: 0, 1 or 2
 * listen APP CONFIG                  reports each content that the listener gets
 * health APP                         reports each change of the status that Spring Cloud Alibaba shows in /actuator/health
 * take-turns APP                     lets the queries and registrations of a client 1.x begin at one node after the other
 * call APP SERVICE CONFIG PLACE      makes a call every 2 s from now on. PLACE is 0, 1 or 2, and spreads the calls of three applications
 * start APP SERVICE CONFIG           does what a starting application does, and reports that as one call
 * rest                               makes no further calls, and waits for those that are open
 * close                              ends all applications
 * </pre>
 */
public final class App {
    private static final String GROUP = "G";
    private static final String IP = System.getProperty("com.alibaba.nacos.client.naming.local.ip");
    /** Spring Cloud's default. */
    private static final int READ_TIMEOUT_MS = 3000;
    private static final int CALL_EVERY_MS = 2000;
    private static final int CALL_DEADLINE_S = 5;
    private static final int START_DEADLINE_S = 20;
    private static final ExecutorService THREADS = Executors.newCachedThreadPool();
    private static final Map<String, App> APPS = new ConcurrentHashMap<>();
    private static final List<CompletableFuture<?>> OPEN_CALLS = new ArrayList<>();

    private final String name;
    private final Properties settings = new Properties();
    private final Map<String, Integer> registered = new ConcurrentHashMap<>();
    private final Map<String, String> lists = new ConcurrentHashMap<>();
    private final ScheduledExecutorService watcher = Executors.newSingleThreadScheduledExecutor();
    private final ScheduledExecutorService caller = Executors.newSingleThreadScheduledExecutor();
    private NamingService naming;
    private ConfigService configs;
    private String health;
    private int turn;

    private interface Call {
        void run() throws Exception;
    }

    /**
     * The servers of a client 1.x. The library begins each request at a random one, so chance would decide how many calls meet a node
     * that hangs. With this list, exactly every third call does. Polls and heartbeats stay random.
     */
    private static final class ServersInTurn extends AbstractList<String> {
        private static final AtomicInteger CALLS = new AtomicInteger();
        /** Counts on for each server that the running call tries. */
        private static final ScopedValue<AtomicInteger> NEXT = ScopedValue.newInstance();
        private final List<?> servers;

        ServersInTurn(List<?> servers) {
            this.servers = servers;
        }

        static Call withTurn(Call call) {
            AtomicInteger next = new AtomicInteger(CALLS.getAndIncrement());
            return () -> ScopedValue.where(NEXT, next).call(() -> {
                call.run();
                return null;
            });
        }

        @Override
        public String get(int chosen) {
            return (String) servers.get(NEXT.isBound() ? NEXT.get().getAndIncrement() % size() : chosen);
        }

        @Override
        public int size() {
            return servers.size();
        }
    }

    private App(String[] words) {
        name = words[1];
        settings.put("serverAddr", words[2]);
        if (words.length > 3) {
            settings.put("username", words[3]);
            settings.put("password", words[4]);
        }
        watcher.scheduleWithFixedDelay(() -> lists.keySet().forEach(this::look), 0, 200, TimeUnit.MILLISECONDS);
    }

    private synchronized NamingService naming() throws NacosException {
        if (naming == null) {
            naming = NacosFactory.createNamingService(settings);
        }
        return naming;
    }

    private synchronized ConfigService configs() throws NacosException {
        if (configs == null) {
            configs = NacosFactory.createConfigService(settings);
        }
        return configs;
    }

    private static Field field(Object owner, String name) throws NoSuchFieldException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    private void takeTurns() throws NacosException, ReflectiveOperationException {
        Object proxy = field(naming(), "serverProxy").get(naming);
        Field servers = field(proxy, "serverList");
        servers.set(proxy, new ServersInTurn((List<?>) servers.get(proxy)));
    }

    /** The library draws a server, and stays there until a request fails. This draws again until it is the wanted one. */
    private void beginAt(int place) throws NacosException, ReflectiveOperationException {
        Object metered = field(configs(), "agent").get(configs);
        Object agent = field(metered, "httpAgent").get(metered);
        Object servers = field(agent, "serverListMgr").get(agent);
        Object wanted = ((List<?>) field(servers, "serverUrls").get(servers)).get(place);
        while (!wanted.equals(field(servers, "currentServerAddr").get(servers))) {
            servers.getClass().getMethod("refreshCurrentServerAddr").invoke(servers);
        }
    }

    private void report(String what, long atMs, String subject, String value) {
        System.out.println(String.join(" ", what, Long.toString(atMs), name, subject, value.replace('\n', ' ')));
    }

    private static void require(boolean isTrue, String otherwise) {
        if (!isTrue) {
            throw new IllegalStateException(otherwise);
        }
    }

    private void register(String service, int port) throws NacosException {
        registered.put(service, port);
        naming().registerInstance(service, IP, port);
    }

    private static String number(Instance instance) {
        return instance.getMetadata().getOrDefault("version", Integer.toString(instance.getPort()));
    }

    /** Asks as Spring Cloud's load balancer does. A listener would not do: in 1.4.8, it gets the events of all clients of the JVM. */
    private void look(String service) {
        String list;
        try {
            list = naming.selectInstances(service, true).stream().map(App::number).sorted().collect(Collectors.joining(" "));
        } catch (NacosException error) {
            list = "";
        }
        if (!list.equals(lists.put(service, list))) {
            report("list", System.currentTimeMillis(), service, list);
        }
    }

    private void watch(String service) throws NacosException {
        naming().selectInstances(service, true);
        look(service);
    }

    private void listen(String config) throws NacosException {
        AbstractListener listener = new AbstractListener() {
            @Override
            public void receiveConfigInfo(String content) {
                report("config", System.currentTimeMillis(), config, content == null ? "" : content);
            }
        };
        listener.receiveConfigInfo(configs().getConfig(config, GROUP, READ_TIMEOUT_MS));
        configs().addListener(config, GROUP, listener);
    }

    private void watchHealth() {
        watcher.scheduleWithFixedDelay(() -> {
            String now = "UP".equals(configs.getServerStatus()) ? "1" : "0";
            if (!now.equals(health)) {
                health = now;
                report("health", System.currentTimeMillis(), "server", now);
            }
        }, 0, 200, TimeUnit.MILLISECONDS);
    }

    private void read(String config) throws NacosException {
        require(configs().getConfig(config, GROUP, READ_TIMEOUT_MS) != null, "getConfig gave null");
    }

    /** Each call has its own thread, so a server that hangs gets as many calls as one that refuses. */
    private void attempt(String kind, int deadlineS, Call call) {
        long beganMs = System.currentTimeMillis();
        CompletableFuture<String> outcome = CompletableFuture.supplyAsync(() -> {
            try {
                call.run();
                return "";
            } catch (Exception error) {
                return error.toString();
            }
        }, THREADS).completeOnTimeout("no answer in " + deadlineS + " s", deadlineS, TimeUnit.SECONDS);
        synchronized (OPEN_CALLS) {
            OPEN_CALLS.removeIf(CompletableFuture::isDone);
            OPEN_CALLS.add(outcome.thenAccept(error -> report("call", beganMs, kind, error)));
        }
    }

    private void callNext(String service, String config) {
        String own = service + "." + name;
        String content = Integer.toString(++turn);
        switch (turn % 6) {
            case 1 -> attempt("read", CALL_DEADLINE_S, () -> read(config));
            case 3 -> attempt("register", CALL_DEADLINE_S, ServersInTurn.withTurn(() -> register(own, 9000 + Math.floorMod(name.hashCode(), 1000))));
            case 5 -> attempt("publish", CALL_DEADLINE_S, () -> require(configs.publishConfig(own, GROUP, content), "publishConfig gave false"));
            default -> attempt("query", CALL_DEADLINE_S, ServersInTurn.withTurn(() -> naming.getAllInstances(service, false)));
        }
    }

    private void keepCalling(String service, String config, int place) {
        turn = 2 * place;
        caller.scheduleAtFixedRate(() -> callNext(service, config), place * CALL_EVERY_MS / 3, CALL_EVERY_MS, TimeUnit.MILLISECONDS);
    }

    private void start(String service, String config) throws NacosException {
        read(config);
        register(service + "." + name, 7000 + Math.floorMod(name.hashCode(), 1000));
        require(!naming().selectInstances(service, true).isEmpty(), "the first list is empty");
    }

    private static void rest() throws InterruptedException {
        for (App app : APPS.values()) {
            app.caller.shutdown();
            app.caller.awaitTermination(1, TimeUnit.MINUTES);
        }
        synchronized (OPEN_CALLS) {
            OPEN_CALLS.forEach(CompletableFuture::join);
        }
    }

    private void close() {
        watcher.shutdownNow();
        List<Call> steps = new ArrayList<>();
        // A client 1.x leaves its instances behind, and their silence would be a mishap of the next scene.
        registered.forEach((service, port) -> steps.add(() -> naming.deregisterInstance(service, IP, port)));
        steps.add(() -> naming.shutDown());
        steps.add(() -> configs.shutDown());
        for (Call step : steps) {
            try {
                step.run();
            } catch (Exception error) {
                // The scene is over. Its servers can be down, and not every application has both clients.
            }
        }
    }

    private static void obey(String[] words) throws Exception {
        App app = words.length > 1 ? APPS.get(words[1]) : null;
        switch (words[0]) {
            case "open" -> APPS.put(words[1], new App(words));
            case "register" -> app.register(words[2], Integer.parseInt(words[3]));
            case "watch" -> app.watch(words[2]);
            case "begin-at" -> app.beginAt(Integer.parseInt(words[2]));
            case "listen" -> app.listen(words[2]);
            case "health" -> app.watchHealth();
            case "take-turns" -> app.takeTurns();
            case "call" -> app.keepCalling(words[2], words[3], Integer.parseInt(words[4]));
            case "start" -> app.attempt("start", START_DEADLINE_S, () -> app.start(words[2], words[3]));
            case "rest" -> rest();
            case "close" -> {
                APPS.values().stream().map(it -> CompletableFuture.runAsync(it::close, THREADS)).toList().forEach(CompletableFuture::join);
                APPS.clear();
            }
            default -> throw new IllegalArgumentException(words[0]);
        }
    }

    public static void main(String[] arguments) throws Exception {
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            try {
                obey(line.split(" "));
                System.out.println("done");
            } catch (NacosException error) {
                System.out.println("refused " + error.toString().replace('\n', ' '));
            }
        }
        Runtime.getRuntime().halt(0);
    }
}
