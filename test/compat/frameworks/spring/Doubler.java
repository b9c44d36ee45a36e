import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.BatchMessageListener;
import org.springframework.kafka.listener.ConcurrentMessageListenerContainer;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.transaction.KafkaTransactionManager;

/** Copies topic events to topic doubled with twice the amounts, one transaction for each batch. */
public class Doubler implements BatchMessageListener<String, String> {
    private final KafkaTemplate<String, String> template;
    private final int failEvery;
    private final Set<Integer> failed = ConcurrentHashMap.newKeySet();

    /** The first delivery of each event whose number is a multiple of failEvery fails its batch. */
    Doubler(KafkaTemplate<String, String> template, int failEvery) {
        this.template = template;
        this.failEvery = failEvery;
    }

    @Override
    public void onMessage(List<ConsumerRecord<String, String>> events) {
        boolean fail = false;
        for (ConsumerRecord<String, String> event : events) {
            String[] fields = event.value().split(" ");
            int number = Integer.parseInt(fields[0]);
            template.send("doubled", event.key(), number + " " + 2 * Long.parseLong(fields[1]));
            fail |= number % failEvery == 0 && failed.add(number);
        }
        if (fail) {
            template.flush();
            System.out.println("rolling back");
            throw new IllegalStateException("injected failure");
        }
    }

    public static void main(String[] args) {
        String bootstrap = args[0];
        var producers = new DefaultKafkaProducerFactory<>(
            Map.of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix("doubler-");
        var consumers = new DefaultKafkaConsumerFactory<>(
            Map.of("bootstrap.servers", bootstrap, "group.id", "doubler", "auto.offset.reset", "earliest",
                "isolation.level", "read_committed"),
            new StringDeserializer(), new StringDeserializer());

        ContainerProperties properties = new ContainerProperties("events");
        properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        properties.setMessageListener(new Doubler(new KafkaTemplate<>(producers), Integer.parseInt(args[1])));
        var container = new ConcurrentMessageListenerContainer<>(consumers, properties);
        container.setConcurrency(2);
        Runtime.getRuntime().addShutdownHook(new Thread(container::stop));
        container.start();
    }
}
