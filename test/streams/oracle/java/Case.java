import java.util.List;
import java.util.function.Consumer;
import org.apache.kafka.streams.StreamsBuilder;

/** A named topology and the inputs that it runs on. The Go test builds the same one by that name. */
record Case(String name, List<Input> inputs, Consumer<StreamsBuilder> define) {
    /** A case that reads the topic "a". */
    static Case one(String name, Consumer<StreamsBuilder> define) {
        return new Case(name, Input.ONE_TOPIC, define);
    }

    /** A case that reads the topics "a" and "b". */
    static Case two(String name, Consumer<StreamsBuilder> define) {
        return new Case(name, Input.TWO_TOPICS, define);
    }
}
