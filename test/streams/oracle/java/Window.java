import java.time.Duration;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.kstream.CogroupedKStream;
import org.apache.kafka.streams.kstream.EmitStrategy;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.SessionWindowedKStream;
import org.apache.kafka.streams.kstream.SessionWindows;
import org.apache.kafka.streams.kstream.SlidingWindows;
import org.apache.kafka.streams.kstream.TimeWindowedKStream;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.processor.StateStore;

/** Windows of 10 ms. It hides that Java has separate interfaces for each kind. */
record Window(Window.Kind kind, int grace, boolean onClose) {
    enum Kind { TUMBLING, HOPPING, SLIDING, SESSIONS }

    private static final Duration SIZE = Steps.ms(10);
    private static final Duration HOP = Steps.ms(4);

    KTable<Windowed<String>, Long> count(KGroupedStream<String, String> stream) {
        return kind == Kind.SESSIONS ? sessions(stream).count(counts()) : timed(stream).count(counts());
    }

    KTable<Windowed<String>, String> reduce(KGroupedStream<String, String> stream) {
        if (kind == Kind.SESSIONS) {
            return sessions(stream).reduce(Steps::append, strings());
        }
        return timed(stream).reduce(Steps::append, strings());
    }

    KTable<Windowed<String>, String> aggregate(KGroupedStream<String, String> stream) {
        if (kind == Kind.SESSIONS) {
            return sessions(stream).aggregate(() -> "", (k, v, a) -> Steps.append(a, v), Window::merge, strings());
        }
        return timed(stream).aggregate(() -> "", (k, v, a) -> Steps.append(a, v), strings());
    }

    KTable<Windowed<String>, String> aggregate(CogroupedKStream<String, String> streams) {
        return switch (kind) {
            case SESSIONS -> streams.windowedBy(sessionWindows()).aggregate(() -> "", Window::merge, strings());
            case SLIDING -> streams.windowedBy(slidingWindows()).aggregate(() -> "", strings());
            default -> streams.windowedBy(timeWindows()).aggregate(() -> "", strings());
        };
    }

    /** Marks where two sessions met. The empty aggregate is neutral, as a merger must have it. */
    private static String merge(String key, String earlier, String later) {
        return earlier.isEmpty() ? later : Steps.append(earlier, "|" + later);
    }

    private TimeWindowedKStream<String, String> timed(KGroupedStream<String, String> stream) {
        var windowed = kind == Kind.SLIDING ? stream.windowedBy(slidingWindows()) : stream.windowedBy(timeWindows());
        return windowed.emitStrategy(emit());
    }

    private SessionWindowedKStream<String, String> sessions(KGroupedStream<String, String> stream) {
        return stream.windowedBy(sessionWindows()).emitStrategy(emit());
    }

    private TimeWindows timeWindows() {
        return TimeWindows.ofSizeAndGrace(SIZE, Steps.ms(grace)).advanceBy(kind == Kind.HOPPING ? HOP : SIZE);
    }

    private SlidingWindows slidingWindows() {
        return SlidingWindows.ofTimeDifferenceAndGrace(SIZE, Steps.ms(grace));
    }

    private SessionWindows sessionWindows() {
        return SessionWindows.ofInactivityGapAndGrace(SIZE, Steps.ms(grace));
    }

    private EmitStrategy emit() {
        return onClose ? EmitStrategy.onWindowClose() : EmitStrategy.onWindowUpdate();
    }

    private <S extends StateStore> Materialized<String, String, S> strings() {
        return Materialized.<String, String, S>with(Serdes.String(), Serdes.String()).withRetention(retention());
    }

    private <S extends StateStore> Materialized<String, Long, S> counts() {
        return Materialized.<String, Long, S>with(Serdes.String(), Serdes.Long()).withRetention(retention());
    }

    /**
     * Java's results depend on the retention of its store, and its default loses some of them; see
     * docs/reference/streams-differences.md. A store of sessions must keep exactly the open ones. Any other
     * only has to keep enough.
     */
    private Duration retention() {
        return kind == Kind.SESSIONS ? SIZE.plusMillis(grace + 1) : Duration.ofHours(1);
    }
}
