import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Prints the records of topic orders as a member of a group. It closes its consumer after some of
 * them, and at once goes on with another that differs only in its address.
 */
public class MovingReader {
    private static long printed;

    public static void main(String[] args) {
        String protocol = args[0];
        read(protocol, args[1], Long.parseLong(args[2]));
        System.err.println("moving after " + printed);
        read(protocol, args[3], Long.parseLong(args[4]));
    }

    private static void read(String protocol, String bootstrap, long until) {
        Properties config = new Properties();
        config.put("bootstrap.servers", bootstrap);
        config.put("group.id", "reader-" + protocol);
        config.put("group.protocol", protocol);
        config.put("auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (printed < until) {
                for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) {
                    System.out.println(record.key() + "\t" + record.value());
                    printed++;
                }
            }
        }
    }
}
