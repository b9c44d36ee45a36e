import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkTask;

/** A sink without tasks. Only its type tells that its one setting is a secret. */
public class IdleSink extends SinkConnector {
    @Override public ConfigDef config() {
        return new ConfigDef().define("pin", ConfigDef.Type.PASSWORD, ConfigDef.Importance.HIGH, "A secret.");
    }

    @Override public String version() { return "1"; }
    @Override public void start(Map<String, String> config) {}
    @Override public void stop() {}
    @Override public Class<? extends Task> taskClass() { return SinkTask.class; }
    @Override public List<Map<String, String>> taskConfigs(int most) { return List.of(); }
}
