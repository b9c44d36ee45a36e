import java.time.Duration;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.internals.KTableImpl;
import org.apache.kafka.streams.processor.StateStore;

/**
 * Functions that the cases share. They follow the Go library's rules for nulls: a function sees a
 * null key as the empty string, and never sees a null value.
 */
final class Steps {
    private Steps() {}

    static Duration ms(long milliseconds) {
        return Duration.ofMillis(milliseconds);
    }

    static String orEmpty(String key) {
        return key == null ? "" : key;
    }

    /** Returns the last character of a value, which serves as a second key. */
    static String digit(String value) {
        return value.substring(value.length() - 1);
    }

    static boolean even(String value) {
        return value.charAt(value.length() - 1) % 2 == 0;
    }

    /** Concatenates, and keeps the last 12 characters so that the recordings stay small. */
    static String append(String aggregate, String value) {
        String all = aggregate + value;
        return all.substring(Math.max(0, all.length() - 12));
    }

    /** Joins two values, of which one may be absent. */
    static String pair(String left, String right) {
        return (left == null ? "_" : left) + "+" + (right == null ? "_" : right);
    }

    static KStream<String, String> stream(StreamsBuilder builder, String topic) {
        return builder.stream(topic);
    }

    /** Returns a topic's records without its tombstones. */
    static KStream<String, String> values(StreamsBuilder builder, String topic) {
        return stream(builder, topic).filter((k, v) -> v != null);
    }

    static KTable<String, String> table(StreamsBuilder builder, String topic) {
        return builder.table(topic, store(topic + "-table"));
    }

    static <S extends StateStore> Materialized<String, String, S> store(String name) {
        return Materialized.<String, String, S>as(name).withKeySerde(Serdes.String()).withValueSerde(Serdes.String());
    }

    /** Writes a table's updates to "out". Old values are switched on, as they always are in Go. */
    static <V> void output(KTable<String, V> table) {
        ((KTableImpl<?, ?, ?>) table).enableSendingOldValues(true);
        table.toStream().mapValues(v -> v == null ? null : v.toString()).to("out");
    }
}
