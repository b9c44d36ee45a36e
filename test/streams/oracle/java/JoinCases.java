import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.GlobalKTable;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;

/** Every join. The topic "a" is the left side and "b" the right. */
final class JoinCases {
    private JoinCases() {}

    static List<Case> all() {
        var cases = new ArrayList<Case>();
        cases.addAll(streamStream("", within(10, 0)));
        cases.addAll(streamStream("-grace", within(10, 8)));
        cases.addAll(streamStream("-before", within(10, 5).after(Steps.ms(2))));
        cases.addAll(streamStream("-after", within(10, 5).before(Steps.ms(0))));
        cases.addAll(streamTable());
        cases.addAll(tableTable());
        cases.addAll(foreignKey());
        return cases;
    }

    private static JoinWindows within(int difference, int grace) {
        return JoinWindows.ofTimeDifferenceAndGrace(Steps.ms(difference), Steps.ms(grace));
    }

    private static List<Case> streamStream(String suffix, JoinWindows windows) {
        return List.of(
                Case.two("stream-inner" + suffix,
                        b -> Steps.stream(b, "a").join(Steps.stream(b, "b"), Steps::pair, windows).to("out")),
                Case.two("stream-left" + suffix,
                        b -> Steps.stream(b, "a").leftJoin(Steps.stream(b, "b"), Steps::pair, windows).to("out")),
                Case.two("stream-outer" + suffix,
                        b -> Steps.stream(b, "a").outerJoin(Steps.stream(b, "b"), Steps::pair, windows).to("out")));
    }

    private static List<Case> streamTable() {
        return List.of(
                Case.two("key-by-stream-inner",
                        b -> rekeyed(b).join(Steps.stream(b, "b"), Steps::pair, within(10, 8)).to("out")),
                Case.two("stream-table-inner",
                        b -> Steps.stream(b, "a").join(Steps.table(b, "b"), Steps::pair).to("out")),
                Case.two("stream-table-left",
                        b -> Steps.stream(b, "a").leftJoin(Steps.table(b, "b"), Steps::pair).to("out")),
                Case.two("key-by-stream-view-left", b -> rekeyed(b).leftJoin(view(b, "b"), Steps::pair).to("out")),
                Case.two("global-inner",
                        b -> Steps.stream(b, "a").join(global(b), JoinCases::globalKey, Steps::pair).to("out")),
                Case.two("global-left",
                        b -> Steps.stream(b, "a").leftJoin(global(b), JoinCases::globalKey, Steps::pair).to("out")));
    }

    private static List<Case> tableTable() {
        return List.of(
                Case.two("table-inner", b -> Steps.output(
                        Steps.table(b, "a").join(Steps.table(b, "b"), Steps::pair, Steps.store("join")))),
                Case.two("table-left", b -> Steps.output(
                        Steps.table(b, "a").leftJoin(Steps.table(b, "b"), Steps::pair, Steps.store("join")))),
                Case.two("table-outer", b -> Steps.output(
                        Steps.table(b, "a").outerJoin(Steps.table(b, "b"), Steps::pair, Steps.store("join")))),
                Case.two("view-outer", b -> Steps.output(
                        view(b, "a").outerJoin(view(b, "b"), Steps::pair, Steps.store("join")))),
                Case.two("table-inner-group-count", b -> Steps.output(
                        Steps.table(b, "a").join(Steps.table(b, "b"), Steps::pair, Steps.store("join"))
                                .groupBy((k, v) -> KeyValue.pair(Steps.digit(v), v)).count())));
    }

    private static List<Case> foreignKey() {
        return List.of(
                Case.two("foreign-key-inner", b -> Steps.output(Steps.table(b, "a")
                        .join(Steps.table(b, "b"), JoinCases::reference, Steps::pair, Steps.store("join")))),
                Case.two("foreign-key-left", b -> Steps.output(Steps.table(b, "a")
                        .leftJoin(Steps.table(b, "b"), JoinCases::reference, Steps::pair, Steps.store("join")))));
    }

    private static KStream<String, String> rekeyed(StreamsBuilder builder) {
        return Steps.values(builder, "a").selectKey((k, v) -> Steps.digit(v));
    }

    /** Returns a table without a store of its own: the even values, in upper case. */
    private static KTable<String, String> view(StreamsBuilder builder, String topic) {
        return Steps.table(builder, topic).filter((k, v) -> Steps.even(v))
                .mapValues(v -> v == null ? null : v.toUpperCase());
    }

    private static GlobalKTable<String, String> global(StreamsBuilder builder) {
        return builder.globalTable("b", Steps.store("b-table"));
    }

    private static String globalKey(String key, String value) {
        return value == null ? null : Steps.digit(value);
    }

    /** Returns the foreign key of a value. The digit 5 stands for none. */
    private static String reference(String value) {
        return value.endsWith("5") ? null : Steps.digit(value);
    }
}
