import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Copies a topic of text exactly once, with the values in upper case.
 *
 * <pre>
 * mvn -q compile dependency:copy-dependencies
 * java -cp 'target/classes:target/dependency/*' Uppercase BOOTSTRAP INPUT OUTPUT INSTANCE
 * </pre>
 *
 * Instances with different names share the input. The program exits on any error. Start it again
 * with the same name: that aborts its open transaction and resumes at the committed offsets.
 */
public class Uppercase {
    public static void main(String[] args) {
        if (args.length != 4) {
            System.err.println("usage: Uppercase BOOTSTRAP INPUT OUTPUT INSTANCE");
            System.exit(2);
        }
        run(args[0], args[1], args[2], args[3]);
    }

    static void run(String bootstrap, String input, String output, String instance) {
        Map<String, Object> producerConfig = Map.of(
            "bootstrap.servers", bootstrap,
            "transactional.id", instance);
        Map<String, Object> consumerConfig = Map.of(
            "bootstrap.servers", bootstrap,
            "group.id", "uppercase-" + input,
            "group.instance.id", instance,
            "isolation.level", "read_committed",
            "enable.auto.commit", false,
            "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(producerConfig, new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(consumerConfig, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions(); // aborts the open transaction of a previous run
            consumer.subscribe(List.of(input));
            while (true) {
                var records = consumer.poll(Duration.ofSeconds(1));
                if (records.isEmpty()) {
                    continue;
                }
                producer.beginTransaction();
                for (var record : records) {
                    String value = record.value() == null ? null : record.value().toUpperCase(Locale.ROOT);
                    producer.send(new ProducerRecord<>(output, record.key(), value));
                }
                producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
                producer.commitTransaction(); // throws if any send has failed
            }
        }
    }
}
