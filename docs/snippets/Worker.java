import java.net.URI;
import java.net.http.*;

class Worker {
  static final String SIDECAR = System.getenv().getOrDefault("PODLEASE_URL", "");
  static final HttpClient CLIENT = HttpClient.newHttpClient();

  static boolean active() throws InterruptedException {
    if (SIDECAR.isEmpty()) return false; // without podlease, this Pod is never active
    var leader = HttpRequest.newBuilder(URI.create(SIDECAR + "/leader"))
        .timeout(java.time.Duration.ofSeconds(1)).build();
    try {
      return CLIENT.send(leader, HttpResponse.BodyHandlers.discarding()).statusCode() == 200;
    } catch (java.io.IOException e) { // no reply in time
      return false;
    }
  }

  public static void main(String[] args) throws InterruptedException {
    for (;; Thread.sleep(100))
      if (active()) System.out.println("one short step of the work");
  }
}
