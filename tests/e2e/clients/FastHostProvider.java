import java.net.InetSocketAddress;
import java.util.Collection;
import org.apache.zookeeper.client.ConnectStringParser;
import org.apache.zookeeper.client.HostProvider;
import org.apache.zookeeper.client.StaticHostProvider;

public class FastHostProvider implements HostProvider {
    private final HostProvider hosts;

    public FastHostProvider(String connectString) {
        hosts = new StaticHostProvider(new ConnectStringParser(connectString).getServerAddresses());
    }

    // The connect timeout is the session timeout divided by size(): 10 s / 20 = 0.5 s.
    public int size() { return 20; }

    // Do not pause for a second after each pass through the list.
    public InetSocketAddress next(long spinDelay) { return hosts.next(0); }

    public void onConnected() { hosts.onConnected(); }

    public boolean updateServerList(Collection<InetSocketAddress> servers, InetSocketAddress current) {
        return hosts.updateServerList(servers, current);
    }
}
