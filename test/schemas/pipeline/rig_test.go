//go:build manual && linux

package pipeline

import (
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/wait"
)

var (
	binary = flag.String("moldau", "", "the moldau binary")
	s3URL  = flag.String("s3", "", "the URL of an empty S3 server")
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// A rig is a broker with a registry, a worker and the bucket "lake".
type rig struct {
	*testing.T
	broker     *embedded.Cluster
	registry   *sr.Client
	connectURL string
}

func newRig(t *testing.T) *rig {
	r := &rig{T: t, broker: embedded.Start(t, embedded.SchemaRegistry())}
	r.registry = must(sr.NewClient(sr.URLs(r.broker.SchemaRegistryURL())))
	r.run("python3", "-c", `import os; from pyarrow import fs
fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL"], region=os.environ["AWS_REGION"], allow_bucket_creation=True,
  access_key=os.environ["AWS_ACCESS_KEY_ID"], secret_key=os.environ["AWS_SECRET_ACCESS_KEY"]).create_dir("lake")`)

	l := must(net.Listen("tcp", "127.0.0.1:0"))
	r.connectURL = "http://" + l.Addr().String()
	l.Close()
	nodes.Worker{
		Command: nodes.WorkerCommand(*binary),
		Dir:     t.TempDir(),
		Brokers: r.broker.Addrs()[0],
		Group:   "workers",
		URL:     r.connectURL,
		Settings: map[string]string{
			"exactly.once.source.support": "enabled",
			"offset.storage.partitions":   "1", "status.storage.partitions": "1",
		},
	}.Start(t)
	return r
}

// command returns a command that runs in the root of the repository.
func (r *rig) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = "../../..", append(os.Environ(), "MOLDAU_BROKERS="+r.broker.Addrs()[0], "MOLDAU_CONNECT_URL="+r.connectURL)
	return cmd
}

func (r *rig) run(name string, args ...string) string {
	r.Helper()
	output, err := r.command(name, args...).CombinedOutput()
	if err != nil {
		r.Fatalf("%s %q: %v\n%s", name, args, err, output)
	}
	return string(output)
}

// connect runs a command of `moldau connect` for a connector whose keys and values are Avro.
func (r *rig) connect(args ...string) string {
	r.Helper()
	for _, part := range []string{"key", "value"} {
		args = append(args, part+".converter=io.confluent.connect.avro.AvroConverter", part+".converter.schema.registry.url="+r.broker.SchemaRegistryURL())
	}
	return r.run(*binary, append([]string{"connect"}, args...)...)
}

// A row is a row of a Parquet file without its nulls.
type row = map[string]any

func sortedJSON(rows []row) (lines []string) {
	for _, row := range rows {
		lines = append(lines, string(must(json.Marshal(row))))
	}
	slices.Sort(lines)
	return lines
}

// awaitRows waits until pyarrow reads exactly these rows from a topic's files.
func (r *rig) awaitRows(topic string, rows []row) {
	r.Helper()
	want := sortedJSON(rows)
	wait.For(r, fmt.Sprintf("the files of %s have the %d rows", topic, len(rows)), func() error {
		output, err := r.command("python3", "test/connect/objects/read.py", "pyarrow", "lake/topics/"+topic).Output()
		if err != nil {
			return err
		}
		var read []row
		must(0, json.Unmarshal(output, &read))
		got := sortedJSON(read)
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				return fmt.Errorf("they have %d rows, with %s in place of %s", len(got), got[i], want[i])
			}
		}
		if len(got) != len(want) {
			return fmt.Errorf("they have %d rows", len(got))
		}
		return nil
	})
}
