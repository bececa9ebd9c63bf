import java.lang.reflect.Field;
import java.net.InetAddress;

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
        wildcard.set(addresses, InetAddress.getLoopbackAddress());
    }
}
