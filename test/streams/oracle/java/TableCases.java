import java.util.List;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KGroupedTable;
import org.apache.kafka.streams.kstream.KTable;

/** Tables, and aggregations without windows. */
final class TableCases {
    private TableCases() {}

    static List<Case> all() {
        return List.of(
                Case.one("table", b -> Steps.output(Steps.table(b, "a"))),
                Case.one("to-table", b -> Steps.output(Steps.stream(b, "a").toTable(Steps.store("t")))),
                Case.one("key-by-to-table", b -> Steps.output(
                        Steps.values(b, "a").selectKey((k, v) -> Steps.digit(v)).toTable(Steps.store("t")))),
                Case.one("table-filter", b -> Steps.output(evens(b))),
                Case.one("table-map-values", b -> Steps.output(
                        Steps.table(b, "a").mapValues((k, v) -> v == null ? null : v + k))),
                Case.one("table-group-count", b -> Steps.output(regroup(Steps.table(b, "a")).count())),
                Case.one("table-group-reduce", b -> Steps.output(
                        regroup(Steps.table(b, "a")).reduce(Steps::append, TableCases::subtract))),
                Case.one("table-group-aggregate", b -> Steps.output(aggregate(regroup(Steps.table(b, "a"))))),
                Case.one("table-filter-group-aggregate", b -> Steps.output(aggregate(regroup(evens(b))))),
                Case.one("count", b -> Steps.output(grouped(b, "a").count())),
                Case.one("reduce", b -> Steps.output(grouped(b, "a").reduce(Steps::append))),
                Case.one("aggregate", b -> Steps.output(
                        grouped(b, "a").aggregate(() -> "", (k, v, a) -> Steps.append(a, k + v)))),
                Case.one("key-by-count", b -> Steps.output(
                        Steps.values(b, "a").groupBy((k, v) -> Steps.digit(v)).count())),
                Case.one("reduce-group-count", b -> Steps.output(
                        regroup(grouped(b, "a").reduce(Steps::append)).count())),
                Case.two("cogroup", b -> Steps.output(grouped(b, "a")
                        .<String>cogroup((k, v, a) -> Steps.append(a, v))
                        .cogroup(grouped(b, "b"), (k, v, a) -> Steps.append(a, v.toUpperCase()))
                        .aggregate(() -> ""))));
    }

    private static KGroupedStream<String, String> grouped(StreamsBuilder builder, String topic) {
        return Steps.stream(builder, topic).groupByKey();
    }

    private static KTable<String, String> evens(StreamsBuilder builder) {
        return Steps.table(builder, "a").filter((k, v) -> Steps.even(v));
    }

    private static KGroupedTable<String, String> regroup(KTable<String, String> table) {
        return table.groupBy((k, v) -> KeyValue.pair(Steps.digit(v), v + k));
    }

    private static KTable<String, String> aggregate(KGroupedTable<String, String> groups) {
        return groups.aggregate(() -> "", (k, v, a) -> Steps.append(a, "+" + v), (k, v, a) -> subtract(a, v));
    }

    private static String subtract(String aggregate, String value) {
        return Steps.append(aggregate, "~" + value);
    }
}
