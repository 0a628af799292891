import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.*;
import org.apache.curator.retry.RetryOneTime;

/** Reads lines of CLIENT RECIPE PATH. Each gets a session of its own, and prints "acquired PATH CLIENT" once it has. */
public class Contenders {
    public static void main(String[] args) throws Exception {
        java.util.Scanner input = new java.util.Scanner(System.in);
        while (input.hasNext()) {
            String name = input.next();
            String recipe = input.next();
            String path = input.next();
            CuratorFramework client = CuratorFrameworkFactory.builder()
                .connectString(args[0])
                .retryPolicy(new RetryOneTime(100))
                .defaultData(name.getBytes())
                .build();
            client.start();
            new Thread(() -> {
                try {
                    acquire(client, name, recipe, path);
                    System.out.println("acquired " + path + " " + name);
                } catch (Exception error) {
                    error.printStackTrace();
                }
            }).start();
        }
        System.exit(0);
    }

    static void acquire(CuratorFramework client, String name, String recipe, String path) throws Exception {
        InterProcessReadWriteLock shared = new InterProcessReadWriteLock(client, path);
        switch (recipe) {
            case "mutex": new InterProcessMutex(client, path).acquire(); break;
            case "semaphore-mutex": new InterProcessSemaphoreMutex(client, path).acquire(); break;
            case "semaphore": new InterProcessSemaphoreV2(client, path, 2).acquire(); break;
            case "read": shared.readLock().acquire(); break;
            case "write": shared.writeLock().acquire(); break;
            case "write-and-read":
                shared.writeLock().acquire();
                shared.readLock().acquire();
                break;
            case "latch":
                LeaderLatch latch = new LeaderLatch(client, path, name);
                latch.start();
                latch.await();
                break;
            default: throw new IllegalArgumentException(recipe);
        }
    }
}
