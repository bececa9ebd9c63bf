import com.alibaba.nacos.api.naming.pojo.Instance;
import com.alibaba.nacos.api.naming.pojo.Service;
import com.alibaba.nacos.api.naming.pojo.healthcheck.AbstractHealthChecker;
import com.alibaba.nacos.api.naming.pojo.maintainer.ClusterInfo;
import com.alibaba.nacos.api.naming.pojo.maintainer.SubscriberInfo;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerFactory;
import com.alibaba.nacos.maintainer.client.naming.NamingMaintainerService;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;

/**
 * The methods of the maintainer client that no other step needs. Each must return what the client can read. Not called are
 * {@code readiness}, which has a wrong path, and {@code getClientList}, {@code getHealthCheckers} and {@code listSelectorTypes}: they
 * expect an answer without the object around it that all answers of the admin API have.
 */
final class Calls {
    private interface Call {
        boolean make() throws Exception;
    }

    private final List<String> failed = new ArrayList<>();
    private int made;

    private Calls() {}

    /** Asks one node, because each has clients of its own. The service has this instance, which must be ephemeral. */
    static String play(Service service, Instance instance) throws Exception {
        NamingMaintainerService maintainer = NamingMaintainerFactory.createNamingMaintainerService(Clients.properties(Clients.MEMBERS[2]));
        Calls calls = new Calls();
        calls.node(maintainer);
        calls.service(maintainer, service, instance);
        calls.clients(maintainer, service, instance);
        calls.health(maintainer, service);
        Report.check(calls.failed.isEmpty(), String.join("; ", calls.failed));
        return calls.made + " calls";
    }

    private void call(String name, Call call) {
        made++;
        try {
            if (!call.make()) {
                failed.add(name + " returned something else");
            }
        } catch (Exception error) {
            failed.add(name + ": " + error);
        }
    }

    private void node(NamingMaintainerService maintainer) {
        call("getServerState", () -> !maintainer.getServerState().isEmpty());
        call("liveness", maintainer::liveness);
        call("listClusterNodes", () -> maintainer.listClusterNodes("", "").size() == Clients.MEMBERS.length);
        call("updateLogLevel", () -> {
            maintainer.updateLogLevel("core", "info");
            return true;
        });
        call("setLogLevel", () -> maintainer.setLogLevel("naming", "info").equals("ok"));
    }

    private void service(NamingMaintainerService maintainer, Service service, Instance instance) {
        String namespace = service.getNamespaceId();
        String group = service.getGroupName();
        String name = service.getName();
        Map<String, String> zone = Clients.map("zone", "a");
        call("getInstanceDetail", () -> maintainer.getInstanceDetail(service, instance).getPort() == instance.getPort());
        call("partialUpdateInstance", () -> maintainer.partialUpdateInstance(service, instance).equals("ok"));
        call("batchUpdateInstanceMetadata", () -> maintainer.batchUpdateInstanceMetadata(service, Arrays.asList(instance), zone).getUpdated().size() == 1);
        call("getInstanceDetail after it", () -> "a".equals(maintainer.getInstanceDetail(service, instance).getMetadata().get("zone")));
        call("batchDeleteInstanceMetadata", () -> maintainer.batchDeleteInstanceMetadata(service, Arrays.asList(instance), zone).getUpdated().size() == 1);
        call("updateService", () -> maintainer.updateService(service).equals("ok"));
        call("listServicesWithDetail", () -> maintainer.listServicesWithDetail(namespace, group, name, 1, 10).getTotalCount() == 1);
        call("getSubscribers", () -> maintainer.getSubscribers(service, 1, 10, true).getTotalCount() == 1);
    }

    private void clients(NamingMaintainerService maintainer, Service service, Instance instance) throws Exception {
        String namespace = service.getNamespaceId();
        String group = service.getGroupName();
        String name = service.getName();
        call("getPublishedClientList", () -> maintainer.getPublishedClientList(namespace, group, name, instance.getIp(), instance.getPort()).size() == 1);
        SubscriberInfo subscriber = maintainer.getSubscribers(service, 1, 10, true).getPageItems().get(0);
        call("getSubscribeClientList", () -> maintainer.getSubscribeClientList(namespace, group, name, subscriber.getIp(), subscriber.getPort()).size() == 1);
        // The subscriber stays connected. Any other client of this node can leave between two calls.
        String client = maintainer.getSubscribeClientList(namespace, group, name, subscriber.getIp(), subscriber.getPort()).get(0).getClientId();
        call("getCurrentClients", () -> maintainer.getCurrentClients().containsKey(client));
        call("getClientDetail", () -> client.equals(maintainer.getClientDetail(client).getClientId()));
        call("getPublishedServiceList", () -> maintainer.getPublishedServiceList(client) != null);
        call("getSubscribeServiceList", () -> maintainer.getSubscribeServiceList(client).size() > 0);
    }

    /** Operators can set the health of persistent instances that no check looks after. */
    private void health(NamingMaintainerService maintainer, Service like) {
        Service service = new Service();
        service.setNamespaceId(like.getNamespaceId());
        service.setGroupName(like.getGroupName());
        service.setName(like.getName() + "-unchecked");
        Instance instance = Clients.instance(66);
        instance.setEphemeral(false);
        ClusterInfo cluster = new ClusterInfo();
        cluster.setClusterName("DEFAULT");
        cluster.setHealthChecker(new AbstractHealthChecker.None());
        call("registerInstance", () -> maintainer.registerInstance(service, instance).equals("ok"));
        call("updateCluster", () -> maintainer.updateCluster(service, cluster).equals("ok"));
        instance.setHealthy(false);
        call("updateInstanceHealthStatus", () -> maintainer.updateInstanceHealthStatus(service, instance).equals("ok"));
        call("getInstanceDetail of it", () -> !maintainer.getInstanceDetail(service, instance).isHealthy());
        call("deregisterInstance", () -> maintainer.deregisterInstance(service, instance).equals("ok"));
    }
}
