import java.util.Collections;
import java.util.List;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Branched;

/** The stateless steps of a stream. */
final class StreamCases {
    private StreamCases() {}

    static List<Case> all() {
        return List.of(
                Case.one("copy", b -> Steps.stream(b, "a").to("out")),
                Case.one("filter", b -> Steps.stream(b, "a")
                        .filter((k, v) -> v == null || Steps.even(v) || Steps.orEmpty(k).isEmpty()).to("out")),
                Case.one("map-values", b -> Steps.stream(b, "a")
                        .mapValues((k, v) -> v == null ? null : v + Steps.orEmpty(k)).to("out")),
                Case.one("flat-map-values", b -> Steps.stream(b, "a").flatMapValues(StreamCases::copies).to("out")),
                Case.one("map", b -> Steps.values(b, "a")
                        .map((k, v) -> KeyValue.pair(v, "k" + Steps.orEmpty(k))).to("out")),
                Case.one("flat-map", b -> Steps.values(b, "a")
                        .flatMap((k, v) -> copies(v).stream().map(c -> KeyValue.pair(c + Steps.orEmpty(k), v)).toList())
                        .to("out")),
                Case.one("key-by", b -> Steps.values(b, "a").selectKey((k, v) -> Steps.digit(v)).to("out")),
                Case.one("peek", b -> Steps.stream(b, "a").peek((k, v) -> {}).to("out")),
                Case.one("repartition", b -> Steps.stream(b, "a").repartition().to("out")),
                Case.one("branch", StreamCases::branch),
                Case.two("merge", b -> Steps.stream(b, "a").merge(Steps.stream(b, "b")).to("out")));
    }

    /** Returns none, one or two values, depending on the digit. A tombstone passes as it is. */
    private static List<String> copies(String value) {
        if (value == null) {
            return Collections.singletonList(null);
        }
        return List.of(value + "x", value + "y").subList(0, Integer.parseInt(Steps.digit(value)) % 3);
    }

    /** The conditions overlap, so that the first match shows. */
    private static void branch(StreamsBuilder builder) {
        Steps.stream(builder, "a").split()
                .branch((k, v) -> v != null && Steps.even(v), Branched.withConsumer(s -> s.to("out")))
                .branch((k, v) -> v != null && "1".equals(k), Branched.withConsumer(s -> s.to("out2")))
                .defaultBranch(Branched.withConsumer(s -> s.to("out3")));
    }
}
