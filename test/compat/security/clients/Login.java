import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java client of run.sh. */
public class Login {
    static final String SECURITY = "org.apache.kafka.common.security.";
    static final String PKI = System.getenv("PKI"), TOKEN_URL = System.getenv("TOKEN_URL");

    public static void main(String[] args) throws Exception {
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", TOKEN_URL);
        for (String line : new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines().toList()) {
            String[] f = line.split(" ");
            try {
                run(f[0], settings(f[1], f[2], f[3], f[4], f[5]), Integer.parseInt(f[6]));
                System.out.println(f[0] + " ok");
            } catch (Exception e) {
                System.out.println(f[0] + " failed " + String.valueOf(e.getMessage()).replace('\n', ' ').replace("org.apache.kafka.common.errors.", ""));
            }
        }
    }

    static Map<String, Object> settings(String address, String tls, String mechanism, String user, String secret) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", address, "max.block.ms", 20000));
        config.put("security.protocol", (mechanism.equals("-") ? "" : "SASL_") + (tls.equals("-") ? "PLAINTEXT" : "SSL"));
        if (!tls.equals("-")) {
            config.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", PKI + "/ca.crt"));
        }
        if (!tls.equals("-") && !tls.equals("ca")) {
            config.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", PKI + "/" + tls + ".pem"));
        }
        if (mechanism.equals("OAUTHBEARER")) {
            config.putAll(Map.of(
                "sasl.mechanism", mechanism,
                "sasl.jaas.config", SECURITY + "oauthbearer.OAuthBearerLoginModule required;",
                "sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler",
                "sasl.oauthbearer.token.endpoint.url", TOKEN_URL,
                "sasl.oauthbearer.client.credentials.client.id", user,
                "sasl.oauthbearer.client.credentials.client.secret", secret));
        } else if (!mechanism.equals("-")) {
            String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            config.put("sasl.mechanism", mechanism);
            config.put("sasl.jaas.config", SECURITY + module + " required username=\"" + user + "\" password=\"" + secret + "\";");
        }
        return config;
    }

    static void run(String topic, Map<String, Object> config, int seconds) throws Exception {
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            long end = System.nanoTime() + seconds * 1_000_000_000L;
            do {
                producer.send(new ProducerRecord<>(topic, topic)).get();
                Thread.sleep(20);
            } while (System.nanoTime() < end);
        }
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            var partition = new TopicPartition(topic, 0);
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            if (!consumer.poll(Duration.ofMinutes(1)).iterator().next().value().equals(topic)) {
                throw new IllegalStateException("another record was read back");
            }
        }
    }
}
