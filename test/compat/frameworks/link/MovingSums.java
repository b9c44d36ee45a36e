import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * The job of RunningSums without its failures. It stops with a savepoint in a directory once that
 * has a file "stop", and begins from the savepoint that its last argument names, if any.
 */
public class MovingSums {
    static volatile boolean slow; // all tasks run in this JVM

    public static void main(String[] args) throws Exception {
        String bootstrap = args[0], restPort = args[1];
        Path savepoints = Path.of(args[2]);
        Configuration config = RunningSums.config(restPort);
        config.setString("restart-strategy.type", "none");
        slow = args.length == 3;
        if (!slow) {
            config.setString("execution.state-recovery.path", args[3]);
        }
        StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(2, config);
        env.enableCheckpointing(1000);
        env.fromSource(RunningSums.source(bootstrap), WatermarkStrategy.noWatermarks(), "events")
            .map(new Throttle())
            .keyBy(event -> event[0], Types.STRING)
            .map(new RunningSums.Sum())
            .sinkTo(RunningSums.sink(bootstrap));
        JobClient job = env.executeAsync("running-sums");
        var result = job.getJobExecutionResult();
        while (!Files.exists(savepoints.resolve("stop")) && !result.isDone()) {
            Thread.sleep(100);
        }
        if (result.isDone()) {
            result.get(); // throws the job's failure
        }
        String savepoint = job.stopWithSavepoint(false, savepoints.toUri().toString(), SavepointFormatType.CANONICAL).get();
        System.out.println("savepoint " + savepoint);
    }

    /** Makes the input of the first run last, so that the savepoint has transactions with records. */
    static class Throttle implements MapFunction<String[], String[]> {
        @Override
        public String[] map(String[] event) throws InterruptedException {
            if (slow) {
                Thread.sleep(5);
            }
            return event;
        }
    }
}
