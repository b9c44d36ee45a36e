import java.util.ArrayList;
import java.util.List;
import java.util.Random;

/**
 * A sequence of records generated from a seed.
 *
 * <p>A key is a digit from 0 to 3. A value is a letter and a digit from 0 to 5; cases that need a
 * second key take that digit, so 4 and 5 refer to no row. Timestamps are a few milliseconds apart,
 * so that windows of about 10 ms see every boundary.
 */
record Input(String name, List<Input.Event> events) {
    /** One record. The key and the value may be null. */
    record Event(String topic, String key, String value, long timestamp) {}

    /** No record is further behind the highest timestamp before it. */
    static final int MAX_LATENESS = 40;

    /** Inputs for the topic "a". The dense one starts at time 0, where windows are cut off. */
    static final List<Input> ONE_TOPIC = List.of(
            generate("one-dense", 1, 150, 0, 3, "a"),
            generate("one-sparse", 2, 150, 1000, 9, "a"));

    /** Inputs for the topics "a" and "b". */
    static final List<Input> TWO_TOPICS = List.of(
            generate("two-dense", 3, 200, 0, 3, "a", "b"),
            generate("two-sparse", 4, 200, 1000, 6, "a", "b"));

    private static Input generate(String name, long seed, int count, long start, int maxStep, String... topics) {
        var random = new Random(seed);
        var events = new ArrayList<Event>();
        long now = start;
        for (int i = 0; i < count; i++) {
            now += random.nextInt(40) == 0 ? 20 + random.nextInt(40) : random.nextInt(maxStep + 1);
            String topic = topics[random.nextInt(topics.length)];
            String key = random.nextInt(16) == 0 ? null : String.valueOf(random.nextInt(4));
            String value = random.nextInt(8) == 0 ? null : "" + (char) ('a' + i % 26) + random.nextInt(6);
            events.add(new Event(topic, key, value, Math.max(0, now - lateness(random))));
        }
        return new Input(name, events);
    }

    private static int lateness(Random random) {
        int percent = random.nextInt(100);
        if (percent < 10) {
            return random.nextInt(MAX_LATENESS + 1);
        }
        return percent < 40 ? random.nextInt(13) : 0;
    }
}
