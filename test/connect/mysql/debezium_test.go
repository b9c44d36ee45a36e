//go:build manual

package mysql

import (
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/connect/debezium"
	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/wait"
)

var record = flag.Bool("record", false, "run Debezium and rewrite the recordings")

func TestEventsEqualDebeziums(t *testing.T) {
	onEach(t, func(t *testing.T, p *product) {
		oracle := debezium.Oracle{
			Connector:   p.name,
			Plugins:     []connect.Plugin{p.plugin},
			Recording:   "testdata/debezium-" + p.name + ".jsonl",
			Scenario:    p.scenario,
			Varying:     regexp.MustCompile(`/value/payload/(source/)?(ts_[mun]s|gtid|pos|thread)$|/transaction/id$|transaction#.*/id$`),
			Expected:    expected,
			Differences: slices.Concat(differences, differencesOf[p]),
		}
		if *record {
			t.Run("record", oracle.Record)
		}
		oracle.Compare(t)
	})
}

// scenario has a server of its own, whose time zone is not UTC.
func (p *product) scenario(t *testing.T, w *debezium.Worker) (database string) {
	server := another(t, func() (*servers.MariaDB, error) {
		return p.start("--default-time-zone=+05:30", "--loose-binlog-rows-query-log-events")
	})
	d := p.databaseOn(t, server, "")
	d.execFile("testdata/before.sql")
	configs := debezium.ReadConfigs(t, "testdata/"+p.name+".json", d.commonConfig)
	for name, cfg := range configs {
		w.Do("PUT", "/connectors/"+name+"/config", cfg)
	}
	d.awaitStreams(w, len(configs))
	d.execFile("testdata/after.sql")
	return d.name
}

func (d *database) execFile(name string) {
	script, err := os.ReadFile(name)
	check(d.t, err)
	d.exec(string(script))
}

// commonConfig returns a config that both Debezium and Moldau run.
func (d *database) commonConfig(name string) map[string]string {
	return map[string]string{
		"connector.class": d.product.plugin.Class, "topic.prefix": name, "database.include.list": d.name,
		"database.hostname": "127.0.0.1", "database.port": fmt.Sprint(d.Port), "database.server.id": fmt.Sprint(crc32.ChecksumIEEE([]byte(name))),
		"database.user": servers.MariaDBUser, "database.password": servers.MariaDBPassword,
		"schema.history.internal": "io.debezium.relational.history.MemorySchemaHistory", "lossy.conversion.handling.mode": "warn",
		"topic.creation.default.partitions": "1", "topic.creation.default.replication.factor": "1",
	}
}

func (d *database) awaitStreams(w *debezium.Worker, count int) {
	wait.Until(d.t, "all connectors to stream", func() bool {
		w.ExpectNoFailure()
		return d.text("COUNT(*) FROM information_schema.PROCESSLIST WHERE COMMAND LIKE 'Binlog Dump%'") == fmt.Sprint(count)
	})
}
