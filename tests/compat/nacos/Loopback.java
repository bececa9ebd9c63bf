import java.lang.reflect.Field;
import java.net.InetAddress;
import java.net.InetSocketAddress;

/** Keeps all sockets of this process on loopback. Nacos has no setting for the address of its Raft server and its UDP socket. */
final class Loopback {
    private Loopback() {}

    /** Replaces the wildcard address that Java uses for a socket without an address. Needs IPv4 only, and `java.net` opened. */
    static void replaceWildcard() throws ReflectiveOperationException {
        Field implementation = InetAddress.class.getDeclaredField("impl");
        implementation.setAccessible(true);
        Object addresses = implementation.get(null);
        Field wildcard = addresses.getClass().getDeclaredField("anyLocalAddress");
        wildcard.setAccessible(true);
        // The members of a cluster have the same ports, each at its own address of loopback.
        String own = System.getProperty("nacos.inetutils.ip-address", "127.0.0.1");
        wildcard.set(addresses, new InetSocketAddress(own, 0).getAddress());
    }
}
