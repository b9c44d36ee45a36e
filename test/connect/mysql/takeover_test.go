//go:build manual

package mysql

import (
	"flag"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/connect/debezium"
	"github.com/moldau/moldau/test/connect/servers"
)

var withDebezium = flag.Bool("debezium", false, "run the tests that need a JDK and Maven")

// TestTakeOverFromRunningDebezium replaces Apache Kafka's worker with Moldau's, on the same configs and offsets.
// Each connector has a table of its name, and stops at another kind of offset.
func TestTakeOverFromRunningDebezium(t *testing.T) {
	if !*withDebezium {
		t.Skip("it needs -debezium")
	}
	connectors := map[string]map[string]string{
		"idle":    nil,
		"busy":    nil,
		"beating": {"heartbeat.interval.ms": "100"},
		"counted": {"provide.transaction.metadata": "true"},
	}
	onEach(t, func(t *testing.T, p *product) {
		d := p.databaseOn(t, another(t, func() (*servers.MariaDB, error) { return p.start() }), "")
		broker := embedded.Start(t)
		theirs := debezium.Start(t, broker, p.name)
		for name := range connectors {
			d.exec(strings.ReplaceAll("CREATE TABLE $t (id INT PRIMARY KEY); INSERT INTO $t VALUES (1), (2)", "$t", name))
		}
		for name, own := range connectors {
			cfg := d.commonConfig(name)
			cfg["table.include.list"] = d.name + "." + name
			maps.Copy(cfg, own)
			theirs.Do("PUT", "/connectors/"+name+"/config", cfg)
		}
		d.awaitStreams(theirs, len(connectors))
		for _, name := range []string{"busy", "beating", "counted"} {
			d.exec(strings.ReplaceAll("INSERT INTO $t VALUES (3); BEGIN; INSERT INTO $t VALUES (4); INSERT INTO $t VALUES (5), (6); COMMIT", "$t", name))
			d.eventsUpTo(broker, theirs, name, "c6")
		}
		d.eventsUpTo(broker, theirs, "idle", "r2")
		theirs.Stop()
		for name := range connectors {
			d.exec("INSERT INTO " + name + " VALUES (7); INSERT INTO " + name + " VALUES (8)")
		}
		ours := debezium.StartMoldau(t, broker, p.plugin)
		for name := range connectors {
			want := "r1 r2 c3 c4 c5 c6 c7 c8"
			if name == "idle" {
				want = "r1 r2 c7 c8"
			}
			if got := d.eventsUpTo(broker, ours, name, "8"); got != want {
				t.Errorf("%s: got %s, want %s", name, got, want)
			}
		}
	})
}

// eventsUpTo returns the operations and IDs of a connector's events, once they end as given.
func (d *database) eventsUpTo(broker *embedded.Cluster, w *debezium.Worker, name, end string) (events string) {
	debezium.Consume(d.t, broker, "^"+name+`\..*\.`+name+"$", func(all []debezium.Message) bool {
		w.ExpectNoFailure()
		events = ""
		for _, m := range all {
			events += fmt.Sprintf(" %s%s", m.Field("op"), m.Field("after").(map[string]any)["id"])
		}
		return strings.HasSuffix(events, end)
	})
	return events[1:]
}
