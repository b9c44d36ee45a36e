//go:build manual && linux

package replica

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/test/connect/servers"
	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/wait"
)

var (
	length = flag.Duration("length", 90*time.Second, "how long processes are killed")
	seed   = flag.Uint64("seed", 1, "the seed of the order of the kills")
)

// keyed are the tables with a primary key. pgbench_history has none, so it shows any repeated insert.
var keyed = []string{"pgbench_accounts", "pgbench_branches", "pgbench_tellers", "documents"}

const history = "pgbench_history"

// documents has large values with a placeholder (body) and without one (flags, scores).
const documents = `CREATE TABLE documents (id int PRIMARY KEY, edits int NOT NULL, body text, flags boolean[], scores float8[]);
	ALTER TABLE documents ALTER body SET STORAGE EXTERNAL, ALTER flags SET STORAGE EXTERNAL, ALTER scores SET STORAGE EXTERNAL;
	CREATE FUNCTION document(id int, r int) RETURNS documents LANGUAGE sql AS
		$$ SELECT id, 0, repeat(md5(r::text), 70), array_fill(r % 2 = 0, '{2100}'), array_fill(r::float8, '{270}') $$`

// A pipeline copies source to target.
type pipeline struct {
	t              *testing.T
	source, target *database
	broker, worker *nodes.Node
	load           *exec.Cmd
}

func TestCopyEqualsSourceAfterKills(t *testing.T) {
	p := startPipeline(t)
	kills := p.killFor(*length)
	p.stopLoad()
	p.source.run("INSERT INTO pgbench_history (tid) VALUES (-1); INSERT INTO documents SELECT * FROM document(-1, 0)")
	for _, table := range append(keyed, history) {
		digest := fmt.Sprintf("SELECT count(*) || ' rows with checksum ' || sum(hashtextextended(t::text, 0)) FROM %s t", table)
		want := p.source.run(digest)
		wait.For(t, "the copy of "+table, func() error {
			if got := p.target.run(digest); got != want {
				return fmt.Errorf("it has %s, and the source has %s%s", got, want, failures())
			}
			return nil
		})
		t.Logf("%s: %s", table, want)
	}
	t.Logf("kills: %v", kills)
	check(t, (&nodes.Cluster{Nodes: []*nodes.Node{p.broker, p.worker}}).Sound())
}

// failures returns the connectors' statuses if a task has failed.
func failures() string {
	if status, _ := request("GET", "/connectors?expand=status", nil); strings.Contains(status, "FAILED") {
		return "; " + status
	}
	return ""
}

func startPipeline(t *testing.T) *pipeline {
	p := &pipeline{t: t, source: startDatabase(t), target: startDatabase(t), broker: startBroker(t)}
	for d, steps := range map[*database]string{p.source: "dtgp", p.target: "dtp"} {
		if output, err := p.pgbench(d, "-i", "-I", steps).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
		d.run(documents)
	}
	p.source.run(`INSERT INTO documents SELECT d.* FROM generate_series(0, 2000, 3) i, document(i, i) d;
		CREATE PUBLICATION dbz_publication FOR ALL TABLES`)
	p.worker = startWorker(t, "worker", settings{"exactly.once.source.support": "enabled", "session.timeout.ms": "6000", "consumer.session.timeout.ms": "6000"},
		*moldau, "connect", "worker", "-c")
	p.startLoad()
	createConnector(t, "capture", with(p.source.capture("db"), settings{"exactly.once.support": "required",
		"transforms": "table", "transforms.table.type": "RegexRouter", "transforms.table.regex": `db\.public\.(.*)`, "transforms.table.replacement": "$1"}))
	sink := settings{"connector.class": "moldau.SqlSinkConnector", "connection.url": fmt.Sprintf("jdbc:postgresql://127.0.0.1:%d/%s", p.target.Port, p.target.name),
		"connection.user": servers.PostgresUser, "connection.password": servers.PostgresPassword}
	createConnector(t, "keyed", with(sink, settings{"topics": strings.Join(keyed, ","), "tasks.max": "2",
		"insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": "true"}))
	createConnector(t, "history", with(sink, settings{"topics": history}))
	return p
}

func (p *pipeline) pgbench(d *database, args ...string) *exec.Cmd {
	return exec.CommandContext(p.t.Context(), servers.PostgresProgram("pgbench"), append(args, d.URL(d.name))...)
}

func (p *pipeline) startLoad() {
	p.load = p.pgbench(p.source, "-n", "-T", "3600", "-R", "120", "-c", "2", "-b", "tpcb-like@4", "-f", "testdata/documents.sql@1")
	p.load.Stderr = new(strings.Builder)
	check(p.t, p.load.Start())
}

// stopLoad also checks that no statement of the load has failed, which would have ended its client.
func (p *pipeline) stopLoad() {
	_ = p.load.Process.Kill() // it may have ended with its server
	_ = p.load.Wait()
	if output := fmt.Sprint(p.load.Stderr); strings.Contains(output, "ERROR") {
		p.t.Fatal(output)
	}
	wait.For(p.t, "the end of the load", func() error {
		if p.source.run("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench'") != "0" {
			return errors.New("it still has sessions")
		}
		return nil
	})
}

// killFor kills each process in turn, in rounds of random order, and returns the number of kills of
// each. It starts with the worker, as soon as the first rows of the snapshot have arrived.
func (p *pipeline) killFor(length time.Duration) map[string]int {
	random, kills := rand.New(rand.NewPCG(*seed, 0)), map[string]int{}
	order := []string{"worker", "source", "broker", "target"}
	p.awaitRows("pgbench_accounts", "the snapshot")
	for end := time.Now().Add(length); time.Now().Before(end); {
		for _, name := range order {
			p.t.Logf("%s: killing the %s", time.Now().Format(time.TimeOnly), name)
			p.restart(name)
			kills[name]++
			p.awaitRows(history, "progress after the "+name+" was killed")
			time.Sleep(time.Duration(random.Int64N(int64(time.Second))))
		}
		random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	}
	return kills
}

func (p *pipeline) restart(name string) {
	switch name {
	case "worker", "broker":
		n := map[string]*nodes.Node{"worker": p.worker, "broker": p.broker}[name]
		n.Kill()
		check(p.t, n.Start())
	case "target":
		check(p.t, p.target.Kill())
		check(p.t, p.target.Start())
	case "source":
		check(p.t, p.source.Kill())
		check(p.t, p.source.Start())
		p.stopLoad()
		p.startLoad()
	}
}

// awaitRows waits until the copy of a table has grown.
func (p *pipeline) awaitRows(table, what string) {
	count := func() int {
		n, _ := strconv.Atoi(p.target.run("SELECT count(*) FROM " + table))
		return n
	}
	before := count()
	wait.For(p.t, what, func() error {
		if count() > before {
			return nil
		}
		return fmt.Errorf("%s stays at %d rows%s", table, before, failures())
	})
}
