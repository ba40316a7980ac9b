import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisFuture;
import java.util.ArrayList;
import java.util.concurrent.ExecutionException;

/** Uses Lettuce with nothing but a URL. Several commands are in flight on its one connection. */
final class WithLettuce {
  private static final int IN_FLIGHT = 4;

  void main() throws InterruptedException, ExecutionException {
    var key = System.getenv("KEY");
    try (var client = RedisClient.create(System.getenv("REDIS_URL"))) {
      var db = client.connect().async();
      for (var n = 0; ; ) {
        var lengths = new ArrayList<RedisFuture<Long>>();
        for (var i = 0; i < IN_FLIGHT; i++) {
          lengths.add(db.rpush(key, String.valueOf(n + i)));
        }
        for (var reply : lengths) {
          long length = reply.get();
          assert length == n + 1 : "the list has " + length + " numbers after " + n;
          IO.println("acknowledged " + n);
          n++;
        }
        Thread.sleep(20);
      }
    }
  }
}
