import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.Collection;
import org.apache.zookeeper.client.ConnectStringParser;
import org.apache.zookeeper.client.HostProvider;
import org.apache.zookeeper.client.StaticHostProvider;

public class FastHostProvider implements HostProvider {
    private final HostProvider hosts;

    public FastHostProvider(String connectString) {
        hosts = new StaticHostProvider(new ConnectStringParser(connectString).getServerAddresses());
    }

    public InetSocketAddress next(long spinDelay) {
        for (int i = 0; i < size(); i++) {
            InetSocketAddress address = hosts.next(0);
            try (Socket probe = new Socket()) {
                probe.connect(address, 500);
                return address;
            } catch (IOException unreachable) {
                // Try the next member at once.
            }
        }
        return hosts.next(spinDelay);
    }

    public int size() { return hosts.size(); }

    public void onConnected() { hosts.onConnected(); }

    public boolean updateServerList(Collection<InetSocketAddress> servers, InetSocketAddress current) {
        return hosts.updateServerList(servers, current);
    }
}
