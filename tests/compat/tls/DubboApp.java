import java.util.function.Supplier;
import org.apache.dubbo.common.config.ConfigurationUtils;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.rpc.model.ApplicationModel;

/** A provider that calls itself through the registry. run.py describes what an application does. */
public final class DubboApp {
    public interface Finder extends Supplier<String> {}

    public static void main(String[] arguments) throws Exception {
        ServiceConfig<Finder> service = new ServiceConfig<>();
        service.setInterface(Finder.class);
        service.setRef(() -> "found itself");
        service.setGroup("SERVICE");
        DubboBootstrap.getInstance().service(service).start();
        System.out.println("greeting=" + ConfigurationUtils.getProperty(ApplicationModel.defaultModel(), "greeting"));
        ReferenceConfig<Finder> reference = new ReferenceConfig<>();
        reference.setInterface(Finder.class);
        reference.setGroup("SERVICE");
        reference.setScope("remote");
        System.out.println(reference.get().get());
        Thread.currentThread().join();
    }
}
