//go:build manual

package postgres

import (
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/connect/debezium"
	"github.com/moldau/moldau/test/connect/servers"
)

func TestConfigOfThePage(t *testing.T) {
	t.Parallel()
	block := func(language string) string {
		return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(readFile(t, "../../../docs/use/connect/postgres.md"))[1]
	}
	d := newDatabase(t, shared, block("sql")+"INSERT INTO orders VALUES (1, 'tea')")
	var cfg map[string]string
	if err := json.Unmarshal([]byte(block("json")), &cfg); err != nil {
		t.Fatal(err)
	}
	cfg["database.port"], cfg["database.dbname"] = fmt.Sprint(shared.Port), d.name
	for line := range strings.FieldsSeq(block("properties")) {
		name, value, _ := strings.Cut(line, "=")
		cfg[name] = value
	}
	broker := embedded.Start(t)
	n := debezium.StartMoldau(t, broker, plugins...)
	n.Do("PUT", "/connectors/shop/config", cfg)
	read := func(count int) (rows []string) {
		for _, m := range debezium.Consume(t, broker, `^shop\.public\.orders$`, func(all []debezium.Message) bool { return len(all) >= count }) {
			value, _ := m.Value.(map[string]any)
			rows = append(rows, fmt.Sprint(value["payload"]))
		}
		return rows
	}
	read(1)
	n.Do("POST", "/connectors/shop/tasks/0/restart", nil)
	d.exec("UPDATE orders SET item = 'coffee'; DELETE FROM orders")
	want := "[map[__op:r __table:orders id:1 item:tea] map[__op:u __table:orders id:1 item:coffee] <nil>]"
	if got := fmt.Sprint(read(3)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Under pgbench, each update of an account has its old row, which must be the row's previous event.
// That fails for any change that is lost, repeated or out of order.
func TestEveryChangeOnceUnderLoadAndCrashes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it starts another server")
	}
	server, err := servers.StartPostgres()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	d := newDatabase(t, server, "")
	pgbench := func(args ...string) *exec.Cmd {
		return exec.CommandContext(t.Context(), servers.PostgresProgram("pgbench"), append(args, server.URL(d.name))...)
	}
	if output, err := pgbench("-i", "-I", "dtp").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	d.exec(`INSERT INTO pgbench_branches VALUES (1, 0); INSERT INTO pgbench_accounts SELECT generate_series(1, 100000, 2), 1, 0;
		ALTER TABLE pgbench_accounts REPLICA IDENTITY FULL`)
	k := d.task("max.batch.size", "3000", "table.include.list", "public.pgbench_accounts")
	for round := range 3 {
		load := pgbench("-n", "-N", "-T", "300", "-R", "400", "-c", "2")
		if err := load.Start(); err != nil {
			t.Fatal(err)
		}
		for range 8 {
			before := len(k.stored)
			k.pollUntil("events", func() bool { return len(k.stored) > before })
			_, _ = k.read() // lost in the crash
			k.crash()
		}
		if round == 1 {
			d.exec("UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid < 20000")
		}
		k.poll()
		server.Crash()
		_ = load.Wait() // it fails with the server
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		d.conn = server.Connect(t, d.name)
	}
	k.catchUp()

	got, want := replay(t, k.stored), map[any]any{}
	rows, _ := d.conn.Query(t.Context(), "SELECT aid, abalance FROM pgbench_accounts")
	for rows.Next() {
		values, _ := rows.Values()
		want[values[0]] = values[1]
	}
	if !maps.Equal(got, want) || len(k.stored) <= len(want) {
		t.Errorf("%d events give a copy of %d rows that differs from the table of %d", len(k.stored), len(got), len(want))
	}
}

func replay(t *testing.T, records []connect.Record) map[any]any {
	balances := map[any]any{}
	for _, r := range records {
		event := r.Value.Value.(*connect.Struct)
		after := event.Get("after").(*connect.Struct)
		var previous any
		if before, ok := event.Get("before").(*connect.Struct); ok {
			previous = before.Get("abalance")
		}
		if id := after.Get("aid"); balances[id] != previous {
			t.Fatalf("account %v has the balance %v, and then the event %v", id, balances[id], r.Value)
		}
		balances[after.Get("aid")] = after.Get("abalance")
	}
	return balances
}
