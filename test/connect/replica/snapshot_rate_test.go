//go:build manual && linux

package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/wait"
)

// TestRateDuringSnapshot prints how fast changes reach their topic, while a writer makes them as fast
// as it can: first alone, and then beside the snapshot of a large table.
func TestRateDuringSnapshot(t *testing.T) {
	startBroker(t)
	d := startDatabase(t)
	d.run(createOrders + fmt.Sprintf(insert, "1", fmt.Sprint(10**rows)) + "; ALTER TABLE orders RENAME TO archive; CREATE TABLE orders (LIKE archive INCLUDING ALL)")
	startWorker(t, "rate", nil, *moldau, "connect", "worker", "-c")
	createConnector(t, "rate", with(d.capture("rate"), settings{"snapshot.mode": "no_data"}))
	wait.For(t, "the stream", func() error {
		if d.run("SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'") != "1" {
			return fmt.Errorf("it has not started%s", failures())
		}
		return nil
	})
	client, err := kgo.NewClient(kgo.SeedBrokers(brokerAddress()))
	check(t, err)
	defer client.Close()
	written := 0
	rate := func() float64 {
		start := time.Now()
		d.run(inTens(fmt.Sprintf(insert, fmt.Sprint("n + ", written), fmt.Sprint("n + ", written+9))))
		written += *rows
		awaitRecords(t, kadm.NewClient(client), "rate.public.orders", written)
		return float64(*rows) / time.Since(start).Seconds()
	}
	rate() // creates the topic
	alone := rate()
	_, err = request("POST", "/connectors/rate/snapshots", settings{"table": "public.archive"})
	check(t, err)
	beside := rate()
	progress, err := request("GET", "/connectors/rate/snapshots", nil)
	check(t, err)
	if strings.Contains(strings.ToLower(progress), `"done"`) {
		t.Errorf("the snapshot has ended before the changes: %s", progress)
	}
	fmt.Printf("changes per second: %.0f alone, %.0f during a snapshot; ratio %.2f\n", alone, beside, beside/alone)
	start := time.Now()
	awaitRecords(t, kadm.NewClient(client), "rate.public.archive", 10**rows)
	fmt.Printf("the rest of the snapshot of %d rows took %.1f s\n", 10**rows, time.Since(start).Seconds())
}
