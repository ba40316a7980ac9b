package shop;

import java.io.IOException;
import java.net.CookieManager;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.springframework.boot.CommandLineRunner;
import org.springframework.context.event.EventListener;
import org.springframework.core.env.Environment;
import org.springframework.data.redis.core.StringRedisTemplate;
import org.springframework.session.events.SessionDeletedEvent;
import org.springframework.stereotype.Component;

/** Appends a number to the list after each round in which sessions and caches have worked. */
@Component
class Customer implements CommandLineRunner {
  private final HttpClient regular = newBrowser();
  private final HttpClient guest = newBrowser();
  private final List<String> prices = new ArrayList<>();
  private final BlockingQueue<String> deletedSessions = new LinkedBlockingQueue<>();
  private final Environment settings;
  private final StringRedisTemplate db;

  Customer(Environment settings, StringRedisTemplate db) {
    this.settings = settings;
    this.db = db;
  }

  private static HttpClient newBrowser() {
    return HttpClient.newBuilder().cookieHandler(new CookieManager()).build();
  }

  @EventListener
  void noteDeletion(SessionDeletedEvent event) {
    deletedSessions.add(event.getSessionId());
  }

  @Override
  public void run(String... args) throws IOException, InterruptedException {
    for (var n = 0; ; n++) {
      require(String.valueOf(n), get(regular, "/visit"));
      visitAsGuest();
      prices.add(cached("/prices/" + n, "prices::" + n));
      require(prices.get(n / 2), get(regular, "/prices/" + n / 2));
      withdrawOffer();
      db.opsForList().rightPush(System.getenv("KEY"), String.valueOf(n));
      IO.println("acknowledged " + n);
      Thread.sleep(20);
    }
  }

  /** Begins and ends a session. Only the indexed repository reports that end, by an event. */
  private void visitAsGuest() throws IOException, InterruptedException {
    require("0", get(guest, "/visit"));
    var id = get(guest, "/logout");
    if ("indexed".equals(settings.getProperty("spring.session.data.redis.repository-type"))) {
      require(id, deletedSessions.take());
    }
  }

  private void withdrawOffer() throws IOException, InterruptedException {
    var key = "offers::SimpleKey []";
    cached("/offer", key);
    get(regular, "/withdraw");
    awaitKey(key, false);
  }

  /** Returns a new page, once the cache has it. */
  private String cached(String path, String key) throws IOException, InterruptedException {
    var page = get(regular, path);
    awaitKey(key, true);
    require(page, get(regular, path));
    return page;
  }

  /** Waits for a change of the cache, which Spring makes in the background. */
  private void awaitKey(String key, boolean exists) throws InterruptedException {
    while (db.hasKey(key) != exists) {
      Thread.sleep(5);
    }
  }

  private String get(HttpClient browser, String path) throws IOException, InterruptedException {
    var url = URI.create("http://127.0.0.1:" + settings.getProperty("local.server.port") + path);
    var request = HttpRequest.newBuilder(url).build();
    var response = browser.send(request, HttpResponse.BodyHandlers.ofString());
    require(200, response.statusCode());
    return response.body();
  }

  private static void require(Object want, Object got) {
    assert want.equals(got) : "got " + got + ", want " + want;
  }
}
