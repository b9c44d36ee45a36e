package avro

import (
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/avroschema"
)

var (
	classpath = flag.String("classpath", "", "the jars of Apache Avro; without them, Java's recorded results are used")
	pairs     = flag.Int("pairs", recordedPairs, "how many pairs to give to Java")
	rewrite   = flag.Bool("rewrite", false, "record Java's results")
)

const (
	recordedPairs = 4000
	recording     = "testdata/java.txt"
)

// digest shortens a line of Oracle.java to the verdict, + or -, and a checksum of the stored schemas.
func digest(result string) string {
	verdict, stored, _ := strings.Cut(result, "\t")
	return fmt.Sprintf("%s%04x", map[string]string{"true": "+", "false": "-"}[verdict], uint16(crc32.ChecksumIEEE([]byte(stored))))
}

func TestAgainstJava(t *testing.T) {
	var java []string
	if *classpath != "" {
		java = askJava(t, max(*pairs, recordedPairs))
	}
	if *rewrite {
		record(t, java[:recordedPairs])
	}
	recorded := readRecording(t)
	total := max(len(java), len(recorded))
	var compatible, failures int
	kinds := map[string]int{}
	for seed := 0; seed < total && failures < 5; seed++ {
		p := generate(seed)
		reader, writer := parse(t, p.reader), parse(t, p.writer)
		reasons := reader.Incompatibilities(writer)
		got := fmt.Sprintf("%v\t%s\t%s", len(reasons) == 0, reader.Canonical(), writer.Canonical())
		if seed < len(java) && got != java[seed] {
			failures++
			t.Errorf("pair %d: %s\n got %s %v\nJava %s", seed, p, got, reasons, java[seed])
		} else if seed < len(recorded) && digest(got) != recorded[seed] {
			failures++
			t.Errorf("pair %d: %s\ngot %s %v\nwhich is %s; recorded is %s", seed, p, got, reasons, digest(got), recorded[seed])
		}
		if len(reasons) == 0 {
			compatible++
		}
		for _, reason := range reasons {
			kinds[reason.Kind]++
		}
	}
	t.Logf("%d of %d pairs are compatible (%d%%); reasons: %v", compatible, total, 100*compatible/total, kinds)
	if failures == 0 && (compatible < total/3 || compatible > total*2/3 || len(kinds) != 6) {
		t.Error("the pairs must be balanced between the verdicts, and have all six kinds of reasons")
	}
}

func parse(t *testing.T, texts []string) *avroschema.Schema {
	var imports []schema.Import
	for i, text := range texts[:len(texts)-1] {
		imports = append(imports, schema.Import{Name: fmt.Sprint(i), Text: text})
	}
	s, err := avroschema.Parse(texts[len(imports)], imports)
	if err != nil {
		t.Fatalf("%s: %v", texts, err)
	}
	return s
}

func askJava(t *testing.T, count int) []string {
	var input, stderr strings.Builder
	for seed := range count {
		p := generate(seed)
		fmt.Fprintf(&input, "%s\n%s\n", strings.Join(p.reader, "\t"), strings.Join(p.writer, "\t"))
	}
	cmd := exec.CommandContext(t.Context(), "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", *classpath, "Oracle.java")
	cmd.Stdin, cmd.Stderr = strings.NewReader(input.String()), &stderr
	out, err := cmd.Output()
	results := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
	if err != nil || len(results) != count {
		t.Fatalf("Java gave %d of %d results: %v\n%s", len(results), count, err, &stderr)
	}
	return results
}

func record(t *testing.T, results []string) {
	var b strings.Builder
	for i, result := range results {
		separator := " "
		if i%16 == 15 {
			separator = "\n"
		}
		b.WriteString(digest(result) + separator)
	}
	if err := os.WriteFile(recording, []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readRecording(t *testing.T) []string {
	text, err := os.ReadFile(recording)
	digests := strings.Fields(string(text))
	if err != nil || len(digests) != recordedPairs {
		t.Fatalf("%s has %d of %d results: %v", recording, len(digests), recordedPairs, err)
	}
	return digests
}
