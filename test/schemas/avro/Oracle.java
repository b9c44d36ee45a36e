import java.io.BufferedReader;
import java.io.BufferedWriter;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStreamWriter;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Reads pairs of lines, a reader and a writer, each with the texts of the imports and of the schema
 * between tabs. For each pair it prints the verdict and both schemas as a registry stores them.
 */
public final class Oracle {
  private record Parsed(Schema schema, String stored) {}

  public static void main(String[] args) throws IOException {
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (var out = new BufferedWriter(new OutputStreamWriter(System.out, StandardCharsets.UTF_8))) {
      for (String line; (line = in.readLine()) != null; ) {
        Parsed reader = parse(line);
        Parsed writer = parse(in.readLine());
        out.write(canRead(reader.schema, writer.schema) + "\t" + reader.stored + "\t" + writer.stored + "\n");
      }
    }
  }

  @SuppressWarnings("deprecation")
  private static Parsed parse(String line) {
    var parser = new Schema.Parser(NameValidator.NO_VALIDATION).setValidateDefaults(false);
    List<Schema> schemas = new ArrayList<>();
    try {
      for (String text : line.split("\t")) {
        schemas.add(parser.parse(text));
      }
    } catch (RuntimeException e) {
      throw new IllegalArgumentException(line, e);
    }
    Schema schema = schemas.remove(schemas.size() - 1);
    return new Parsed(schema, schema.toString(schemas, false));
  }

  private static boolean canRead(Schema reader, Schema writer) {
    try {
      return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
          == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
    } catch (AvroRuntimeException e) {
      // Confluent's registry reports this exception as an incompatibility.
      if (e.getMessage().contains("matches multiple fields")) {
        return false;
      }
      throw e;
    }
  }
}
