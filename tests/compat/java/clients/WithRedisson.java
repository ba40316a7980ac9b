import java.util.concurrent.locks.Lock;
import org.redisson.Redisson;
import org.redisson.api.RList;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.Config;

/**
 * Uses Redisson with nothing but a URL. Two threads append the length of the list to it, so a
 * number appears twice unless their lock is exclusive.
 */
final class WithRedisson {
  void main() {
    var config = new Config();
    config.useSingleServer().setAddress(System.getenv("REDIS_URL"));
    var db = Redisson.create(config);
    var key = System.getenv("KEY");
    for (var i = 0; i < 2; i++) {
      var lock = db.getLock(key + ":lock");
      RList<String> numbers = db.getList(key, StringCodec.INSTANCE);
      Thread.ofPlatform().start(() -> count(lock, numbers));
    }
  }

  private static void count(Lock lock, RList<String> numbers) {
    while (true) {
      lock.lock();
      var n = numbers.size();
      pause();
      numbers.add(String.valueOf(n));
      lock.unlock();
      IO.println("acknowledged " + n);
    }
  }

  private static void pause() {
    try {
      Thread.sleep(20);
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }
}
