import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Windowed;

/** Windowed aggregations, and what can follow them. */
final class WindowCases {
    private static final int GRACE = 6;

    private WindowCases() {}

    static List<Case> all() {
        var cases = new ArrayList<Case>();
        for (Window.Kind kind : Window.Kind.values()) {
            String name = kind.name().toLowerCase(Locale.ROOT);
            cases.addAll(aggregations(name, kind));
            cases.addAll(cogroups(name, kind));
        }
        cases.addAll(downstream());
        return cases;
    }

    private static List<Case> aggregations(String name, Window.Kind kind) {
        return List.of(
                aggregation(name, new Window(kind, 0, false)),
                aggregation(name + "-grace", new Window(kind, GRACE, false)),
                aggregation(name + "-close", new Window(kind, 0, true)),
                aggregation(name + "-grace-close", new Window(kind, GRACE, true)),
                Case.one(name + "-count", b -> output(new Window(kind, GRACE, false).count(grouped(b, "a")))),
                Case.one(name + "-reduce", b -> output(new Window(kind, GRACE, true).reduce(grouped(b, "a")))));
    }

    private static Case aggregation(String name, Window window) {
        return Case.one(name, b -> output(window.aggregate(grouped(b, "a"))));
    }

    /**
     * Java's cogroup has one clock for each input, and Go's has one in all. They agree if no record
     * is late. With late records, Go's cogroup equals Java's aggregation of the merged inputs.
     */
    private static List<Case> cogroups(String name, Window.Kind kind) {
        var patient = new Window(kind, Input.MAX_LATENESS + 1, false);
        return List.of(
                Case.two(name + "-cogroup", b -> output(patient.aggregate(grouped(b, "a")
                        .<String>cogroup((k, v, a) -> Steps.append(a, v))
                        .cogroup(grouped(b, "b"), (k, v, a) -> Steps.append(a, v.toUpperCase()))))),
                Case.two(name + "-cogroup-late", b -> output(new Window(kind, GRACE, true).aggregate(
                        Steps.values(b, "a").merge(Steps.values(b, "b").mapValues(v -> v.toUpperCase())).groupByKey()))));
    }

    private static List<Case> downstream() {
        var tumbling = new Window(Window.Kind.TUMBLING, GRACE, false);
        return List.of(
                Case.one("key-by-tumbling", b -> output(
                        tumbling.aggregate(Steps.values(b, "a").groupBy((k, v) -> Steps.digit(v))))),
                Case.one("tumbling-group-sum", b -> Steps.output(tumbling.count(grouped(b, "a"))
                        .groupBy((w, n) -> KeyValue.pair(w.key(), n), Grouped.with(Serdes.String(), Serdes.Long()))
                        .reduce(Long::sum, (sum, n) -> sum - n))),
                Case.two("tumbling-outer-join", b -> output(tumbling.aggregate(grouped(b, "a"))
                        .outerJoin(tumbling.aggregate(grouped(b, "b")), Steps::pair))));
    }

    /** Java hands tombstones to the functions of most windowed aggregations; Go drops them. */
    private static KGroupedStream<String, String> grouped(StreamsBuilder builder, String topic) {
        return Steps.values(builder, topic).groupByKey();
    }

    /** Writes a table's updates to "out", with keys of the form KEY@START-END. */
    private static <V> void output(KTable<Windowed<String>, V> table) {
        table.toStream((w, v) -> w.key() + "@" + w.window().start() + "-" + w.window().end())
                .mapValues(v -> v == null ? null : v.toString()).to("out");
    }
}
