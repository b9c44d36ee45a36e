import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.concurrent.atomic.AtomicLong;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.connector.kafka.source.reader.deserializer.KafkaRecordDeserializationSchema;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * Replaces the amount of each record of topic events with the running sum of its key, and writes
 * it to topic sums. Between the operators a record is an array of key, number and amount.
 */
public class RunningSums {
    // All tasks run in this JVM, so these fields outlive their restarts.
    static volatile int failures;
    static final AtomicLong completedCheckpoint = new AtomicLong();

    public static void main(String[] args) throws Exception {
        String bootstrap = args[0], restPort = args[1];
        StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(2, config(restPort));
        env.enableCheckpointing(1000);
        env.fromSource(source(bootstrap), WatermarkStrategy.noWatermarks(), "events")
            .map(new Throttle())
            .keyBy(event -> event[0], Types.STRING)
            .map(new Sum())
            .map(new FailTwice())
            .sinkTo(sink(bootstrap));
        env.execute("running-sums");
    }

    static Configuration config(String restPort) {
        Configuration config = new Configuration();
        for (String key : new String[] {"rest.address", "rest.bind-address", "jobmanager.rpc.address",
                "jobmanager.bind-host", "taskmanager.host", "taskmanager.bind-host"}) {
            config.setString(key, "127.0.0.1");
        }
        config.setString("rest.bind-port", restPort);
        config.setString("restart-strategy.type", "fixed-delay");
        config.setString("restart-strategy.fixed-delay.attempts", "10");
        return config;
    }

    static KafkaSource<String[]> source(String bootstrap) {
        return KafkaSource.<String[]>builder()
            .setBootstrapServers(bootstrap)
            .setTopics("events")
            .setGroupId("running-sums")
            .setStartingOffsets(OffsetsInitializer.earliest())
            .setDeserializer(new Parse())
            .build();
    }

    static KafkaSink<String[]> sink(String bootstrap) {
        return KafkaSink.<String[]>builder()
            .setBootstrapServers(bootstrap)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("running-sums")
            // Flink's default of one hour is above the broker's transaction.max.timeout.ms.
            .setProperty("transaction.timeout.ms", "600000")
            .setRecordSerializer((sum, context, timestamp) ->
                new ProducerRecord<>("sums", sum[0].getBytes(UTF_8), (sum[1] + " " + sum[2]).getBytes(UTF_8)))
            .build();
    }

    static class Parse implements KafkaRecordDeserializationSchema<String[]> {
        @Override
        public void deserialize(ConsumerRecord<byte[], byte[]> record, Collector<String[]> out) {
            out.collect((new String(record.key(), UTF_8) + " " + new String(record.value(), UTF_8)).split(" "));
        }

        @Override
        public TypeInformation<String[]> getProducedType() {
            return Types.OBJECT_ARRAY(Types.STRING);
        }
    }

    /** Makes the input last until both failures are over, and records completed checkpoints. */
    static class Throttle implements MapFunction<String[], String[]>, CheckpointListener {
        @Override
        public String[] map(String[] event) throws InterruptedException {
            if (failures < 2) {
                Thread.sleep(20);
            }
            return event;
        }

        @Override
        public void notifyCheckpointComplete(long checkpoint) {
            completedCheckpoint.accumulateAndGet(checkpoint, Math::max);
        }
    }

    static class Sum extends RichMapFunction<String[], String[]> {
        private transient ValueState<Long> sum;

        @Override
        public void open(OpenContext context) {
            sum = getRuntimeContext().getState(new ValueStateDescriptor<>("sum", Types.LONG));
        }

        @Override
        public String[] map(String[] event) throws Exception {
            sum.update((sum.value() == null ? 0 : sum.value()) + Long.parseLong(event[2]));
            return new String[] {event[0], event[1], sum.value().toString()};
        }
    }

    /**
     * Fails the first subtask twice. It is chained to the sink and runs on the sink's thread, so the
     * sink can neither take a checkpoint nor commit while this function blocks.
     */
    static class FailTwice extends RichMapFunction<String[], String[]> implements CheckpointedFunction {
        private int recordsSinceCheckpoint;
        private long checkpointWithRecords; // 0 until there is one

        @Override
        public String[] map(String[] sum) throws InterruptedException {
            if (getRuntimeContext().getTaskInfo().getIndexOfThisSubtask() != 0) {
                return sum;
            }
            if (failures == 0 && checkpointWithRecords != 0) {
                while (completedCheckpoint.get() < checkpointWithRecords) {
                    Thread.sleep(10);
                }
                fail("before a commit");
            }
            if (failures == 1 && recordsSinceCheckpoint == 10) {
                Thread.sleep(2000); // the producer sends those records
                fail("in a transaction");
            }
            recordsSinceCheckpoint++;
            return sum;
        }

        private static void fail(String when) {
            failures++;
            System.out.println("failing " + when);
            throw new IllegalStateException("injected failure " + when);
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) {
            if (recordsSinceCheckpoint > 0) {
                checkpointWithRecords = context.getCheckpointId();
            }
            recordsSinceCheckpoint = 0;
        }

        @Override
        public void initializeState(FunctionInitializationContext context) {}
    }
}
