package shop;

import jakarta.servlet.http.HttpSession;
import java.util.Objects;
import java.util.UUID;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.RestController;

/** A web application with sessions and caches. {@link Customer} uses it, in the same process. */
@SpringBootApplication
@EnableCaching
@RestController
public class Shop {
  static void main(String[] args) {
    SpringApplication.run(Shop.class, args);
  }

  /** Counts a visit, and returns the number of the earlier ones in the session. */
  @GetMapping("/visit")
  public String visit(HttpSession session) {
    int earlier = Objects.requireNonNullElse((Integer) session.getAttribute("visits"), 0);
    session.setAttribute("visits", earlier + 1);
    return String.valueOf(earlier);
  }

  /** Ends the session, and returns its id. */
  @GetMapping("/logout")
  public String logout(HttpSession session) {
    session.invalidate();
    return session.getId();
  }

  /** Returns a text that differs unless it comes from the cache. */
  @GetMapping("/prices/{article}")
  @Cacheable("prices")
  public String price(@PathVariable int article) {
    return UUID.randomUUID().toString();
  }

  /** Is like {@link #price}, with a cache that {@link #withdraw} clears. */
  @GetMapping("/offer")
  @Cacheable("offers")
  public String offer() {
    return UUID.randomUUID().toString();
  }

  @GetMapping("/withdraw")
  @CacheEvict(cacheNames = "offers", allEntries = true)
  public void withdraw() {}
}
