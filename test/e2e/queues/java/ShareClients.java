import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.errors.NetworkException;
import org.apache.kafka.common.serialization.*;

/** Checks KafkaShareConsumer against the broker that its argument names. Each check has a topic and a group of one name. */
public class ShareClients {
    static final Duration POLL = Duration.ofMillis(200);
    static final String[] EXPLICIT = {"share.acknowledgement.mode", "explicit"};
    static String bootstrap;
    static Admin admin;

    interface Check {
        void run(String name) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
        run("implicit", ShareClients::implicit);
        run("explicit", ShareClients::explicit);
        run("acquire-modes", ShareClients::acquireModes);
        run("renewal", ShareClients::renewal);
        run("expiry", ShareClients::expiry);
        run("close", ShareClients::close);
        run("read-committed", ShareClients::readCommitted);
        run("to-read-committed", ShareClients::toReadCommitted);
        run("to-read-uncommitted", ShareClients::toReadUncommitted);
        run("restart", name -> restart(name, Path.of(args[1])));
        admin.close();
    }

    static void run(String name, Check check) throws Exception {
        check.run(name);
        System.out.println("ok     KafkaShareConsumer: " + name);
    }

    /** Two members read three partitions. Each poll accepts what the one before returned. */
    static void implicit(String name) throws Exception {
        create(name, 3);
        produce(name, 3000);
        List<Long> values = new ArrayList<>();
        Set<Exception> failures = ConcurrentHashMap.newKeySet();
        List<Long> confirmed = new CopyOnWriteArrayList<>();
        try (var first = consumer(name); var second = consumer(name)) {
            var members = List.of(first, second);
            members.forEach(c -> c.setAcknowledgementCommitCallback((offsets, failure) -> {
                if (failure != null) failures.add(failure);
                offsets.values().forEach(confirmed::addAll);
            }));
            await("3000 confirmations", () -> {
                members.forEach(c -> c.poll(POLL).forEach(r -> values.add(Long.valueOf(r.value()))));
                return confirmed.size() >= 3000;
            });
        }
        values.sort(null);
        equal(range(0, 3000), values);
        equal(Set.of(), failures);
        awaitNoLag(name);
    }

    /** Record 0 is rejected, 1 is released once, and 2 until it reaches the delivery limit. */
    static void explicit(String name) throws Exception {
        create(name, 1, "share.delivery.count.limit", "3");
        produce(name, 5);
        List<String> seen = new ArrayList<>();
        try (var c = consumer(name, EXPLICIT)) {
            while (seen.size() < 8) {
                for (var r : next(c)) {
                    seen.add(r.offset() + "/" + r.deliveryCount().orElseThrow());
                    boolean release = r.offset() == 2 || r.offset() == 1 && r.deliveryCount().orElseThrow() == 1;
                    c.acknowledge(r, r.offset() == 0 ? AcknowledgeType.REJECT : release ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
                }
                equal(List.of(Optional.empty()), commit(c));
            }
        }
        seen.sort(null);
        equal(List.of("0/1", "1/1", "1/2", "2/1", "2/2", "2/3", "3/1", "4/1"), seen);
        awaitNoLag(name);
    }

    /** Of one batch of 20 records, record_limit acquires max.poll.records, and batch_optimized all. */
    static void acquireModes(String name) throws Exception {
        create(name, 1);
        produce(name, 20);
        try (var c = consumer(name, "share.acquire.mode", "record_limit", "max.poll.records", "5")) {
            for (int first = 0; first < 20; first += 5) equal(range(first, first + 5), offsets(next(c)));
            c.commitSync();
        }
        produce(name, 20);
        try (var c = consumer(name, "share.acquire.mode", "batch_optimized", "max.poll.records", "5")) {
            equal(range(20, 40), offsets(next(c)));
            c.commitSync();
        }
        awaitNoLag(name);
    }

    /** A record that is renewed for longer than its lock lasts is still on its first delivery. */
    static void renewal(String name) throws Exception {
        create(name, 1, "share.record.lock.duration.ms", "8000");
        produce(name, 1);
        try (var c = consumer(name, EXPLICIT)) {
            var record = next(c).getFirst();
            equal(Optional.of(8000), c.acquisitionLockTimeoutMs());
            for (Instant end = Instant.now().plusSeconds(10); Instant.now().isBefore(end); Thread.sleep(500)) {
                c.acknowledge(record, AcknowledgeType.RENEW);
                equal(List.of(Optional.empty()), commit(c));
                record = next(c).getFirst();
                equal(Optional.of((short) 1), record.deliveryCount());
            }
            c.acknowledge(record);
            equal(List.of(Optional.empty()), commit(c));
        }
        awaitNoLag(name);
    }

    /** commitSync reports an acknowledgement that comes after another member has got the record. */
    static void expiry(String name) throws Exception {
        create(name, 1, "share.record.lock.duration.ms", "4000");
        produce(name, 1);
        try (var slow = consumer(name, EXPLICIT)) {
            var record = next(slow).getFirst();
            try (var other = consumer(name, EXPLICIT)) {
                var again = next(other).getFirst();
                equal(Optional.of((short) 2), again.deliveryCount());
                slow.acknowledge(record);
                equal(Optional.of(InvalidRecordStateException.class), commit(slow).getFirst().map(Object::getClass));
                other.acknowledge(again);
                equal(List.of(Optional.empty()), commit(other));
            }
        }
        awaitNoLag(name);
    }

    /** Closing sends the pending acknowledgements, and releases the other records. */
    static void close(String name) throws Exception {
        create(name, 1);
        produce(name, 3);
        try (var c = consumer(name, EXPLICIT)) {
            c.acknowledge(next(c).getFirst());
        }
        try (var c = consumer(name)) {
            equal(range(1, 3), offsets(next(c)));
        }
    }

    /** Aborted records are skipped, and those of an open transaction wait for its end. */
    static void readCommitted(String name) throws Exception {
        create(name, 1, "share.isolation.level", "read_committed");
        try (var p = producer(Map.of("transactional.id", name)); var c = consumer(name)) {
            p.initTransactions();
            for (String value : List.of("aborted", "committed", "open")) {
                p.beginTransaction();
                p.send(new ProducerRecord<>(name, value)).get();
                if (value.equals("aborted")) p.abortTransaction();
                if (value.equals("committed")) p.commitTransaction();
            }
            equal(List.of("committed"), next(c).stream().map(ConsumerRecord::value).toList());
            equal(0, c.poll(Duration.ofSeconds(1)).count());
            p.commitTransaction();
            equal(List.of("open"), next(c).stream().map(ConsumerRecord::value).toList());
        }
    }

    /** An aborted record that was delivered and released does not come again after the change. */
    static void toReadCommitted(String name) throws Exception {
        create(name, 1);
        try (var p = producer(Map.of("transactional.id", name)); var c = consumer(name, EXPLICIT)) {
            p.initTransactions();
            transact(p, name, "committed-1", "aborted-2");
            var held = hold(c, "aborted-2");
            configure(name, "share.isolation.level", "read_committed");
            held.forEach(r -> c.acknowledge(r, AcknowledgeType.RELEASE));
            c.commitSync();
            transact(p, name, "aborted-3", "committed-4");
            equal(List.of("committed-1", "committed-4"), acceptUntil(c, "committed-4"));
        }
    }

    /** A member acknowledges transaction markers too. An aborted record that was skipped stays skipped. */
    static void toReadUncommitted(String name) throws Exception {
        create(name, 1, "share.isolation.level", "read_committed");
        Set<Long> confirmed = ConcurrentHashMap.newKeySet();
        try (var p = producer(Map.of("transactional.id", name)); var c = consumer(name, EXPLICIT)) {
            c.setAcknowledgementCommitCallback((offsets, failure) -> offsets.values().forEach(confirmed::addAll));
            p.initTransactions();
            transact(p, name, "aborted-1", "committed-2");
            equal(List.of("committed-2"), acceptUntil(c, "committed-2"));
            await("the last marker's acknowledgement", () -> c.poll(POLL).isEmpty() && confirmed.contains(3L));
            equal(Set.of(1L, 2L, 3L), confirmed);
            configure(name, "share.isolation.level", "read_uncommitted");
            transact(p, name, "committed-3"); // ends a fetch that began before the change
            equal(List.of("committed-3"), acceptUntil(c, "committed-3"));
            transact(p, name, "aborted-4", "committed-5");
            equal(List.of("aborted-4", "committed-5"), acceptUntil(c, "committed-5"));
        }
    }

    /** The broker is restarted, by whoever removes the file, while a member holds a record. */
    static void restart(String name, Path request) throws Exception {
        create(name, 1);
        produce(name, 1);
        // During its pause before reconnecting, the client fails an acknowledgement itself, with UnknownServerException.
        try (var c = consumer(name, EXPLICIT[0], EXPLICIT[1], "reconnect.backoff.ms", "0", "reconnect.backoff.max.ms", "0")) {
            var record = next(c).getFirst();
            Files.createFile(request);
            await("the restart", () -> !Files.exists(request));
            admin.describeCluster().nodes().get();
            c.acknowledge(record);
            equal(Optional.of(NetworkException.class), commit(c).getFirst().map(Object::getClass));
            equal(List.of(0L), offsets(next(c)));
        }
    }

    /** Writes each value in a transaction of its own, which ends as the value says. */
    static void transact(Producer<String, String> p, String topic, String... values) throws Exception {
        for (String value : values) {
            p.beginTransaction();
            p.send(new ProducerRecord<>(topic, value)).get();
            if (value.startsWith("aborted")) p.abortTransaction();
            else p.commitTransaction();
        }
    }

    /** Returns the records of the first poll that ends with a value. Those of earlier polls are released. */
    static List<ConsumerRecord<String, String>> hold(ShareConsumer<String, String> c, String last) throws InterruptedException {
        var records = next(c);
        for (; !records.getLast().value().equals(last); records = next(c)) records.forEach(r -> c.acknowledge(r, AcknowledgeType.RELEASE));
        return records;
    }

    /** Accepts records up to one with a value, and returns their values. */
    static List<String> acceptUntil(ShareConsumer<String, String> c, String last) throws InterruptedException {
        List<String> values = new ArrayList<>();
        while (!values.contains(last)) {
            for (var r : next(c)) {
                values.add(r.value());
                c.acknowledge(r);
            }
            c.commitSync();
        }
        return values;
    }

    /** Creates a topic, and configures its group with names and values in turn. */
    static void create(String name, int partitions, String... configs) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, Optional.of(partitions), Optional.empty()))).all().get();
        configure(name, configs);
    }

    /** Returns once the broker has applied the configs. */
    static void configure(String name, String... configs) throws Exception {
        var group = new ConfigResource(ConfigResource.Type.GROUP, name);
        var changes = with(Map.of("share.auto.offset.reset", "earliest"), configs).entrySet().stream()
            .map(e -> new AlterConfigOp(new ConfigEntry(e.getKey(), (String) e.getValue()), AlterConfigOp.OpType.SET)).toList();
        admin.incrementalAlterConfigs(Map.of(group, changes)).all().get();
        await("the configs of " + name, () -> {
            var applied = admin.describeConfigs(List.of(group)).all().toCompletionStage().toCompletableFuture().join().get(group);
            return changes.stream().map(AlterConfigOp::configEntry).allMatch(e -> e.value().equals(applied.get(e.name()).value()));
        });
    }

    static Map<String, Object> with(Map<String, ?> base, String... more) {
        Map<String, Object> all = new HashMap<>(base);
        for (int i = 0; i < more.length; i += 2) all.put(more[i], more[i + 1]);
        return all;
    }

    static Producer<String, String> producer(Map<String, ?> configs) {
        return new KafkaProducer<>(with(configs, "bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer());
    }

    /** Writes the numbers below count, in as few batches as they fit in. */
    static void produce(String topic, int count) {
        try (var p = producer(Map.of("linger.ms", "60000"))) {
            for (int i = 0; i < count; i++) p.send(new ProducerRecord<>(topic, "" + i, "" + i));
        }
    }

    static ShareConsumer<String, String> consumer(String name, String... configs) {
        var c = new KafkaShareConsumer<>(with(Map.of("bootstrap.servers", bootstrap, "group.id", name), configs), new StringDeserializer(), new StringDeserializer());
        c.subscribe(List.of(name));
        return c;
    }

    /** Returns the records of the next poll that has any. */
    static List<ConsumerRecord<String, String>> next(ShareConsumer<String, String> c) throws InterruptedException {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        await("records", () -> {
            c.poll(POLL).forEach(records::add);
            return !records.isEmpty();
        });
        return records;
    }

    static List<Optional<KafkaException>> commit(ShareConsumer<String, String> c) {
        return List.copyOf(c.commitSync().values());
    }

    static void awaitNoLag(String group) throws InterruptedException {
        await("a lag of 0 in " + group, () -> {
            var offsets = admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec()))
                .partitionsToOffsetInfo(group).toCompletionStage().toCompletableFuture().join();
            return !offsets.isEmpty() && offsets.values().stream().allMatch(o -> o != null && o.lag().equals(Optional.of(0L)));
        });
    }

    static void await(String what, BooleanSupplier done) throws InterruptedException {
        for (Instant end = Instant.now().plusSeconds(60); !done.getAsBoolean(); Thread.sleep(10)) {
            if (Instant.now().isAfter(end)) throw new AssertionError("waited a minute for " + what);
        }
    }

    static List<Long> offsets(List<ConsumerRecord<String, String>> records) {
        return records.stream().map(ConsumerRecord::offset).toList();
    }

    static List<Long> range(long first, long end) {
        return LongStream.range(first, end).boxed().toList();
    }

    static void equal(Object want, Object got) {
        if (!want.equals(got)) throw new AssertionError("got " + got + ", want " + want);
    }
}
