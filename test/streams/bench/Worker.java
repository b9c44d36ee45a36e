import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.SlidingWindows;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.WindowedSerdes;

/** The counterpart of worker.go for Kafka Streams, with the same arguments and the same output. */
public final class Worker {
    private static final Duration GRACE = Duration.ofSeconds(10);

    private final StreamsBuilder builder = new StreamsBuilder();
    private final CountDownLatch finished = new CountDownLatch(1);
    private final long records;
    private long seen; // by the only stream thread

    private Worker(long records) {
        this.records = records;
    }

    public static void main(String[] args) throws Exception {
        String brokers = args[0], app = args[1], stateDir = args[2], topology = args[3];
        Worker worker = new Worker(Long.parseLong(args[5]));
        worker.define(topology, args[4].split(","), app);

        Properties config = new Properties();
        config.put("bootstrap.servers", brokers);
        config.put("application.id", app);
        config.put("state.dir", stateDir);
        config.put("processing.guarantee", Boolean.parseBoolean(args[6]) ? "exactly_once_v2" : "at_least_once");
        config.put("commit.interval.ms", args[7]);
        // A static member, like an instance of package streams, restarts without a session timeout.
        config.put("group.instance.id", "worker");
        config.put("enable.metrics.push", "false");
        try (KafkaStreams streams = new KafkaStreams(worker.builder.build(), config)) {
            streams.setUncaughtExceptionHandler(e -> {
                e.printStackTrace();
                Runtime.getRuntime().halt(1);
                return null;
            });
            streams.start();
            worker.finished.await();
        }
    }

    private void define(String topology, String[] inputs, String output) {
        KStream<String, byte[]> in = source(inputs[0]);
        Produced<String, byte[]> bytes = Produced.with(Serdes.String(), Serdes.ByteArray());
        switch (topology) {
            case "map" -> in.mapValues(Worker::invert).to(output, bytes);
            case "count" -> in.groupByKey().count().toStream().to(output, Produced.with(Serdes.String(), Serdes.Long()));
            case "join" -> join(in, source(inputs[1]), Duration.ofSeconds(50)).to(output, bytes);
            case "long-join" -> join(in, source(inputs[1]), Duration.ofSeconds(400)).to(output, bytes);
            case "sliding" -> in.groupByKey()
                .windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(Duration.ofMinutes(1), GRACE))
                .count()
                .toStream()
                .to(output, Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, 60_000), Serdes.Long()));
            default -> throw new IllegalArgumentException("unknown topology " + topology);
        }
    }

    private static KStream<String, byte[]> join(KStream<String, byte[]> left, KStream<String, byte[]> right, Duration within) {
        return left.join(right, (value, other) -> value, JoinWindows.ofTimeDifferenceAndGrace(within, GRACE),
            StreamJoined.with(Serdes.String(), Serdes.ByteArray(), Serdes.ByteArray()));
    }

    private KStream<String, byte[]> source(String topic) {
        return builder.stream(topic, Consumed.with(Serdes.String(), Serdes.ByteArray())).peek((key, value) -> count());
    }

    private static byte[] invert(byte[] value) {
        byte[] inverted = new byte[value.length];
        for (int i = 0; i < value.length; i++) {
            inverted[i] = (byte) ~value[i];
        }
        return inverted;
    }

    private void count() {
        seen++;
        if (seen == 1) {
            mark("first");
        } else if (seen == records / 2) {
            mark("warm");
        } else if (seen == records) {
            mark("done");
            finished.countDown();
        }
    }

    private void mark(String name) {
        long cpu = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class).getProcessCpuTime();
        System.out.println(name + " " + seen + " " + cpu + " " + peakRss());
    }

    private static long peakRss() {
        try {
            String line = Files.readAllLines(Path.of("/proc/self/status")).stream()
                .filter(l -> l.startsWith("VmHWM:")).findFirst().orElseThrow();
            return Long.parseLong(line.replaceAll("\\D", "")) * 1024;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
