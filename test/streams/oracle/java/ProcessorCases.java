import java.util.List;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/** The Processor API: a store, and punctuators on stream time. */
final class ProcessorCases {
    private ProcessorCases() {}

    static List<Case> all() {
        return List.of(
                Case.one("punctuate", ProcessorCases::buffer),
                Case.one("punctuate-only", b -> Steps.values(b, "a").process(Ticker::new).to("out")));
    }

    private static void buffer(StreamsBuilder builder) {
        builder.addStateStore(
                Stores.keyValueStoreBuilder(Stores.inMemoryKeyValueStore("buffer"), Serdes.String(), Serdes.String()));
        Steps.values(builder, "a").process(Buffer::new, "buffer").to("out");
    }

    /** Collects values by key, and empties the store downstream every 10 ms. */
    private static final class Buffer extends ContextualProcessor<String, String, String, String> {
        private KeyValueStore<String, String> store;

        @Override
        public void init(ProcessorContext<String, String> context) {
            super.init(context);
            store = context.getStateStore("buffer");
            context.schedule(Steps.ms(10), PunctuationType.STREAM_TIME, this::flush);
        }

        @Override
        public void process(Record<String, String> record) {
            String key = "k" + Steps.orEmpty(record.key());
            store.put(key, Steps.append(Steps.orEmpty(store.get(key)), record.value()));
        }

        private void flush(long now) {
            try (var entries = store.all()) {
                entries.forEachRemaining(entry -> {
                    context().forward(new Record<>(entry.key, entry.value, now));
                    store.delete(entry.key);
                });
            }
        }
    }

    /** Forwards a tick every 7 ms. */
    private static final class Ticker extends ContextualProcessor<String, String, String, String> {
        private int ticks;

        @Override
        public void init(ProcessorContext<String, String> context) {
            super.init(context);
            context.schedule(Steps.ms(7), PunctuationType.STREAM_TIME,
                    now -> context.forward(new Record<>("tick", String.valueOf(++ticks), now)));
        }

        @Override
        public void process(Record<String, String> record) {}
    }
}
