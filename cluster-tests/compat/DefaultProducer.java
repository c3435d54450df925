// The Java client as a producer of turned_away.py.
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.Set;
import javax.security.auth.callback.Callback;
import javax.security.auth.callback.UnsupportedCallbackException;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerToken;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerTokenCallback;
import org.apache.kafka.common.serialization.StringSerializer;

public class DefaultProducer {
  public static void main(String[] arguments) {
    var producers = new HashMap<String, KafkaProducer<String, String>>();
    System.out.println("ready");
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      String[] words = lines.nextLine().split(" ", -1);
      try {
        var producer = producers.computeIfAbsent(words[0], label -> open(words[1], words[2]));
        producer.send(new ProducerRecord<>("orders", "order")).get();
        System.out.println("ok");
      } catch (Exception error) {
        System.out.println(error.toString().replace('\n', ' '));
      }
    }
    Runtime.getRuntime().halt(0);
  }

  static KafkaProducer<String, String> open(String servers, String token) {
    Properties properties = new Properties();
    properties.put("bootstrap.servers", servers);
    if (!token.isEmpty()) {
      properties.put("security.protocol", "SASL_PLAINTEXT");
      properties.put("sasl.mechanism", "OAUTHBEARER");
      properties.put("sasl.jaas.config", OAuthBearerLoginModule.class.getName() + " required token=\"" + token + "\";");
      properties.put("sasl.login.callback.handler.class", Login.class);
    }
    return new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
  }

  record Token(String value, long lifetimeMs, String principalName, Set<String> scope, Long startTimeMs)
      implements OAuthBearerToken {}

  public static class Login implements AuthenticateCallbackHandler {
    String token;

    public void configure(Map<String, ?> settings, String mechanism, List<AppConfigurationEntry> entries) {
      token = (String) entries.get(0).getOptions().get("token");
    }

    public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
      if (!(callbacks[0] instanceof OAuthBearerTokenCallback callback))
        throw new UnsupportedCallbackException(callbacks[0]);
      callback.token(new Token(token, System.currentTimeMillis() + 3600000, "app", Set.of(), null));
    }

    public void close() {}
  }
}
