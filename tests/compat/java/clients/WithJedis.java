import redis.clients.jedis.RedisClient;

/** Uses Jedis with nothing but a URL: a command, a pipeline and a transaction in turn. */
final class WithJedis {
  void main() throws InterruptedException {
    var key = System.getenv("KEY");
    try (var db = RedisClient.create(System.getenv("REDIS_URL"))) {
      for (var n = 0; ; n++) {
        var number = String.valueOf(n);
        long length =
            switch (n % 3) {
              case 0 -> db.rpush(key, number);
              case 1 -> pushInPipeline(db, key, number);
              default -> pushInTransaction(db, key, number);
            };
        assert length == n + 1 : "the list has " + length + " numbers after " + n;
        IO.println("acknowledged " + n);
        Thread.sleep(5);
      }
    }
  }

  private static long pushInPipeline(RedisClient db, String key, String number) {
    try (var pipeline = db.pipelined()) {
      pipeline.rpush(key, number);
      var length = pipeline.llen(key);
      pipeline.sync();
      return length.get();
    }
  }

  private static long pushInTransaction(RedisClient db, String key, String number) {
    try (var transaction = db.multi()) {
      transaction.rpush(key, number);
      var length = transaction.llen(key);
      transaction.exec();
      return length.get();
    }
  }
}
