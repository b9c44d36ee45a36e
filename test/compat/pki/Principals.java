import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/** Prints internal/security/certs/testdata/principals.tsv with the last column as Java and Kafka compute it. */
public class Principals {
    public static void main(String[] args) throws Exception {
        var out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            String[] f = line.split("\t", -1);
            switch (f[0]) {
                case "name" -> out.println(String.join("\t", f[0], f[1], new X500Principal(HexFormat.of().parseHex(f[1])).getName()));
                case "map" -> out.println(String.join("\t", f[0], f[1], f[2], map(f[1], f[2])));
                default -> out.println(line);
            }
        }
    }

    private static String map(String rules, String name) {
        try {
            return SslPrincipalMapper.fromRules(rules).getName(name);
        } catch (Exception e) {
            return "(rejected)";
        }
    }
}
