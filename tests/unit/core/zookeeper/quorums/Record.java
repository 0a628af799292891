import java.util.HashSet;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import org.apache.zookeeper.server.quorum.flexible.QuorumHierarchical;

/**
 * Asks ZooKeeper's own verifier of random groups and weights which sets of voters are a quorum; recorded.txt has its answers.
 *
 *   java -cp "$HOME/.cache/zktui/zookeeper-3.9.7/lib/*" Record.java SEED LINES 2>/dev/null | grep '^quorum ' >recorded.txt
 *
 * A line has a letter for each server (Participant, Observer), groups, weights, and a digit for each set of
 * participants: the n-th bit of the digit's place says whether server n+1 is in the set.
 */
public class Record {
    public static void main(String[] given) throws Exception {
        Random random = new Random(Long.parseLong(given[0]));
        for (int line = 0; line < Integer.parseInt(given[1]); line++) {
            int servers = 2 + random.nextInt(5);
            int observers = servers > 2 && random.nextInt(4) == 0 ? 1 : 0;
            int groups = 1 + random.nextInt(Math.min(servers, 4));
            int heaviest = new int[] {1, 2, 4, 10}[random.nextInt(4)];
            Properties config = new Properties();
            Map<Integer, String> members = new TreeMap<>();
            Map<Integer, Integer> weights = new TreeMap<>();
            for (int id = 1; id <= servers; id++) {
                boolean observes = id > servers - observers;
                config.setProperty("server." + id, "127.0.0.1:2888:3888" + (observes ? ":observer" : ""));
                if (observes && random.nextBoolean()) {
                    continue;
                }
                members.merge(1 + random.nextInt(groups), "" + id, (some, one) -> some + ":" + one);
                int weight = random.nextInt(4) == 0 ? 0 : 1 + random.nextInt(heaviest);
                if (observes || weight != 1) {
                    weights.put(id, weight);
                }
            }
            members.forEach((group, ids) -> config.setProperty("group." + group, ids));
            weights.forEach((id, weight) -> config.setProperty("weight." + id, "" + weight));
            QuorumHierarchical verifier = new QuorumHierarchical(config);
            StringBuilder told = new StringBuilder();
            for (int set = 0; set < 1 << (servers - observers); set++) {
                Set<Long> ids = new HashSet<>();
                for (int id = 1; id <= servers; id++) {
                    if ((set >> (id - 1) & 1) == 1) {
                        ids.add((long) id);
                    }
                }
                told.append(verifier.containsQuorum(ids) ? 1 : 0);
            }
            String kinds = "P".repeat(servers - observers) + "O".repeat(observers);
            System.out.println("quorum " + kinds + " " + members + " " + weights + " " + told);
        }
    }
}
