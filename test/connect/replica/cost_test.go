//go:build manual && linux

package replica

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/connect/debezium"
	"github.com/moldau/moldau/test/harness/wait"
)

var rows = flag.Int("rows", 200_000, "the rows of each phase of the benchmark, a multiple of 10")

var phases = [...]string{"start and snapshot", "inserts", "updates"}

// A cost is what a worker has used by the end of each phase.
type cost struct {
	seconds [len(phases)]float64 // of CPU time
	peakMiB int
}

// A workload is the same for both workers.
type workload struct {
	connector string // as debezium.Install names it
	table     string // with its schema or database
	run       func(sql string)
	capture   func(prefix string) settings
	// fill makes the table anew, with the rows for the snapshot.
	fill             []string
	inserts, updates string
}

func TestCostOnPostgres(t *testing.T) {
	d := startDatabase(t)
	d.run("CREATE PUBLICATION dbz_publication FOR ALL TABLES")
	compareCosts(t, workload{
		connector: "postgres",
		table:     "public.orders",
		run:       func(sql string) { d.run(sql) },
		capture:   d.capture,
		fill:      []string{"DROP TABLE IF EXISTS orders", createOrders, fmt.Sprintf(insert, fmt.Sprint(-*rows), "-1")},
		inserts:   inTens(fmt.Sprintf(insert, "n", "n + 9")),
		updates:   inTens(update),
	})
}

// compareCosts prints the figures. A missed target does not fail the test; a lost or repeated row does.
func compareCosts(t *testing.T, w workload) {
	plugins := settings{"plugin.path": debezium.Install(t, w.connector), "plugin.discovery": "service_load"}
	startBroker(t)
	t.Setenv("KAFKA_HEAP", "1G")
	ours := measure(t, w, "moldau", nil, *moldau, "connect", "worker", "-c")
	theirs := measure(t, w, "debezium", plugins, "../../harness/kafka/kafka.sh", "connect-distributed")
	line := func(name string, n int, ours, theirs float64) {
		fmt.Printf("%-20s %9.0f %9.0f %6.1f\n", name, float64(n)/ours, float64(n)/theirs, theirs/ours)
	}
	fmt.Printf("%-20s %9s %9s %6s\n", "rows per CPU second", "Moldau", "Debezium", "ratio")
	var ourStart, theirStart float64
	for i, phase := range phases {
		line(phase, *rows, ours.seconds[i]-ourStart, theirs.seconds[i]-theirStart)
		ourStart, theirStart = ours.seconds[i], theirs.seconds[i]
	}
	line("whole run", len(phases)**rows, ourStart, theirStart)
	fmt.Printf("%-20s %9d %9d\n", "peak RSS, MiB", ours.peakMiB, theirs.peakMiB)
}

const (
	createOrders = "CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount numeric(12,2), paid boolean, created timestamptz);"
	insert       = "INSERT INTO orders SELECT i, 'customer-' || i, i / 100.0, i %% 2 = 0, now() FROM generate_series(%s, %s) i"
	update       = "UPDATE orders SET paid = NOT paid WHERE id BETWEEN n AND n + 9"
)

// inTens runs a statement for n from 1 to rows in steps of 10, each in a transaction of its own.
func inTens(statement string) string {
	return fmt.Sprintf("DO $$ BEGIN FOR n IN 1..%d BY 10 LOOP %s; COMMIT; END LOOP; END $$", *rows, statement)
}

func measure(t *testing.T, w workload, name string, more settings, command ...string) (c cost) {
	for _, statement := range w.fill {
		w.run(statement)
	}
	worker := startWorker(t, name, more, command...)
	defer worker.Kill()
	createConnector(t, name, w.capture(name))
	client, err := kgo.NewClient(kgo.SeedBrokers(brokerAddress()))
	check(t, err)
	defer client.Close()
	for i, load := range []string{"SELECT 1", w.inserts, w.updates} {
		w.run(load)
		awaitRecords(t, kadm.NewClient(client), name+"."+w.table, (i+1)**rows)
		c.seconds[i], c.peakMiB = usage(t, worker.Pid())
	}
	return c
}

func awaitRecords(t *testing.T, admin *kadm.Client, topic string, want int) {
	wait.For(t, "the records of "+topic, func() error {
		ends, err := admin.ListEndOffsets(t.Context(), topic)
		got := 0
		ends.Each(func(o kadm.ListedOffset) { got += int(max(o.Offset, 0)) })
		if err == nil && got != want {
			err = fmt.Errorf("it has %d, not %d%s", got, want, failures())
		}
		return err
	})
}

// usage returns the CPU time and the peak RSS of a process.
func usage(t *testing.T, pid int) (seconds float64, peakMiB int) {
	const ticksPerSecond = 100 // USER_HZ
	after := func(file, marker string) string {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
		check(t, err)
		_, rest, _ := strings.Cut(string(text), marker)
		return rest
	}
	var user, system float64
	var peakKiB int
	_, err := fmt.Sscan(strings.Join(strings.Fields(after("stat", ") "))[11:13], " ")+after("status", "VmHWM:"), &user, &system, &peakKiB)
	check(t, err)
	return (user + system) / ticksPerSecond, peakKiB >> 10
}
