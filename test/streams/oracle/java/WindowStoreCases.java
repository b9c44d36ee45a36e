import java.time.Duration;
import java.util.List;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Windowed;
import org.apache.kafka.streams.kstream.internals.SessionWindow;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;

/** Processors with a window store and with a session store. Nothing in them expires. */
final class WindowStoreCases {
    private static final Duration RETENTION = Duration.ofHours(1);

    private WindowStoreCases() {}

    static List<Case> all() {
        return List.of(
                Case.one("window-store", WindowStoreCases::windows),
                Case.one("session-store", WindowStoreCases::sessions));
    }

    private static void windows(StreamsBuilder builder) {
        var store = Stores.persistentWindowStore("s", RETENTION, Steps.ms(10), false);
        builder.addStateStore(Stores.windowStoreBuilder(store, Serdes.String(), Serdes.String()));
        Steps.values(builder, "a").process(Buckets::new, "s").to("out");
    }

    private static void sessions(StreamsBuilder builder) {
        var store = Stores.persistentSessionStore("s", RETENTION);
        builder.addStateStore(Stores.sessionStoreBuilder(store, Serdes.String(), Serdes.String()));
        Steps.values(builder, "a").process(Merger::new, "s").to("out");
    }

    /** Adds a value to its window of 10 ms, and forwards the windows within 5 ms of it. */
    private static final class Buckets extends ContextualProcessor<String, String, String, String> {
        @Override
        public void process(Record<String, String> record) {
            WindowStore<String, String> store = context().getStateStore("s");
            String key = "k" + Steps.orEmpty(record.key());
            long now = record.timestamp();
            long start = now - now % 10;
            store.put(key, Steps.append(Steps.orEmpty(store.fetch(key, start)), record.value()), start);
            try (var windows = store.fetch(key, Math.max(0, now - 5 - 9), now + 5)) {
                windows.forEachRemaining(w -> context().forward(
                        new Record<>(key + "@" + w.key + "-" + (w.key + 10), w.value, now)));
            }
        }
    }

    /** Merges a value with the sessions within 5 ms of it, and forwards the result. */
    private static final class Merger extends ContextualProcessor<String, String, String, String> {
        @Override
        public void process(Record<String, String> record) {
            SessionStore<String, String> store = context().getStateStore("s");
            String key = "k" + Steps.orEmpty(record.key());
            long now = record.timestamp();
            long start = now;
            long end = now;
            String merged = record.value();
            try (var sessions = store.findSessions(key, now - 5, now + 5)) {
                while (sessions.hasNext()) {
                    var session = sessions.next();
                    start = Math.min(start, session.key.window().start());
                    end = Math.max(end, session.key.window().end());
                    merged = Steps.append(session.value, merged);
                    store.remove(session.key);
                }
            }
            store.put(new Windowed<>(key, new SessionWindow(start, end)), merged);
            context().forward(new Record<>(key + "@" + start + "-" + end, merged, now));
        }
    }
}
