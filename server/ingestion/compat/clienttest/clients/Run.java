import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Sends COUNT events named EVENT to the server at URL with a published client: Run CLIENT URL EVENT COUNT.
 * Amplitude's only speaks HTTPS.
 */
public class Run {
  static String url, event, user, earlier;
  static int count;
  static final Map<String, Object> TRAITS = Map.of("plan", "pro", "seats", 3);

  public static void main(String[] args) throws Exception {
    url = args[1];
    event = args[2];
    count = Integer.parseInt(args[3]);
    user = "user-" + event;
    earlier = "old-" + event;
    switch (args[0]) {
      case "segment" -> segment();
      case "rudder" -> rudder();
      case "posthog" -> posthog();
      case "mixpanel" -> mixpanel();
      default -> throw new IllegalArgumentException(args[0]);
    }
    System.out.println("done");
    System.exit(0);
  }

  static void segment() throws Exception {
    var settled = new CountDownLatch(count + 2);
    var a = com.segment.analytics.Analytics.builder("WK").endpoint(url + "/").flushInterval(1, TimeUnit.SECONDS).callback(new com.segment.analytics.Callback() {
      public void success(com.segment.analytics.messages.Message m) { settled.countDown(); }
      public void failure(com.segment.analytics.messages.Message m, Throwable e) { settled.countDown(); }
    }).build();
    a.enqueue(com.segment.analytics.messages.IdentifyMessage.builder().userId(user).traits(TRAITS));
    for (int i = 0; i < count; i++) {
      a.enqueue(com.segment.analytics.messages.TrackMessage.builder(event).userId(user).properties(Map.of("n", i)));
    }
    a.enqueue(com.segment.analytics.messages.AliasMessage.builder(earlier).userId(user));
    a.flush();
    settled.await(40, TimeUnit.SECONDS);
    a.shutdown();
  }

  static void rudder() throws Exception {
    var settled = new CountDownLatch(count + 2);
    var a = com.rudderstack.sdk.java.analytics.RudderAnalytics.builder("WK").setDataPlaneUrl(url).callback(new com.rudderstack.sdk.java.analytics.Callback() {
      public void success(com.rudderstack.sdk.java.analytics.messages.Message m) { settled.countDown(); }
      public void failure(com.rudderstack.sdk.java.analytics.messages.Message m, Throwable e) { settled.countDown(); }
    }).build();
    a.enqueue(com.rudderstack.sdk.java.analytics.messages.IdentifyMessage.builder().userId(user).traits(TRAITS));
    for (int i = 0; i < count; i++) {
      a.enqueue(com.rudderstack.sdk.java.analytics.messages.TrackMessage.builder(event).userId(user).properties(Map.of("n", i)));
    }
    a.enqueue(com.rudderstack.sdk.java.analytics.messages.AliasMessage.builder(earlier).userId(user));
    a.flush();
    settled.await(40, TimeUnit.SECONDS);
    a.shutdown();
  }

  static void posthog() throws Exception {
    var p = com.posthog.server.PostHog.with(com.posthog.server.PostHogConfig.builder("phc_x").host(url).build());
    p.identify(user, TRAITS);
    for (int i = 0; i < count; i++) {
      p.capture(user, event, com.posthog.server.PostHogCaptureOptions.builder().property("n", i).build());
    }
    p.alias(user, earlier);
    for (int i = 0; i < 3; i++) { // it sends one batch at a time
      p.flush();
      Thread.sleep(3000);
    }
    p.close();
  }

  static void mixpanel() throws Exception {
    var messages = new com.mixpanel.mixpanelapi.MessageBuilder("TOKEN");
    var delivery = new com.mixpanel.mixpanelapi.ClientDelivery();
    delivery.addMessage(messages.set(user, new org.json.JSONObject(TRAITS)));
    for (int i = 0; i < count; i++) {
      delivery.addMessage(messages.event(user, event, new org.json.JSONObject(Map.of("n", i, "$insert_id", event + i))));
    }
    new com.mixpanel.mixpanelapi.MixpanelAPI(url + "/track", url + "/engage", url + "/groups").deliver(delivery);
  }
}
