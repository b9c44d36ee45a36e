//go:build manual

package sql

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/sqlsource"
	"github.com/moldau/moldau/test/harness/wait"
)

// A poller runs a task of the source as an exactly-once worker does.
type poller struct {
	*target
	settings settings
	offsets  map[string]connect.SourceOffset // by partition
	records  []connect.Record                // committed since the last call of ids
	log      sharedLog

	source  connect.Source // nil until the next poll
	metrics *prometheus.Registry
	partial []connect.Record
}

type sharedLog struct {
	sync.Mutex
	text strings.Builder
}

func (l *sharedLog) Write(b []byte) (int, error) {
	l.Lock()
	defer l.Unlock()
	return l.text.Write(b)
}

func (l *sharedLog) String() string {
	l.Lock()
	defer l.Unlock()
	return l.text.String()
}

// alone is onAll for a test that keeps a transaction open, for which MySQL's other tests would wait.
func alone(t *testing.T, test func(*testing.T, *target)) {
	for _, server := range serverNames {
		t.Run(server, func(t *testing.T) { test(t, newTarget(t, server)) })
	}
}

// createEvents creates the table t, whose rows the server numbers and stamps.
func (d *target) createEvents() {
	d.run(d.pick("CREATE TABLE t (id serial PRIMARY KEY, at timestamptz(3) NOT NULL DEFAULT now(), v text)",
		"CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, at timestamp(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3), v text)"))
}

func (d *target) addEvents(values ...string) {
	d.run("INSERT INTO t (v) VALUES ('" + strings.Join(values, "'), ('") + "')")
}

func (d *target) schemaName() string { return d.pick("public", d.name) }

func (d *target) poller(mode string, more settings) *poller {
	p := &poller{target: d, offsets: map[string]connect.SourceOffset{}}
	p.settings = d.config(settings{"mode": mode, "timestamp.column.name": "at", "incrementing.column.name": "id", "poll.interval.ms": "100"})
	delete(p.settings, "topics")
	if mode == "bulk" {
		p.settings["poll.interval.ms"] = "3600000"
	}
	maps.Copy(p.settings, more)
	d.t.Cleanup(func() { p.restart(nil) })
	return p
}

func (p *poller) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *poller) view(level slog.Level) *connect.Connector {
	config, err := sqlsource.Source.Settings.Parse(p.settings)
	p.must(err)
	return &connect.Connector{Config: config, OpenFile: os.OpenFile, Logger: slog.New(slog.NewTextHandler(&p.log, &slog.HandlerOptions{Level: level}))}
}

// validates takes parts of the error and the warnings, or "" if there must be none.
func (p *poller) validates(parts string) {
	p.t.Helper()
	got := ""
	if err := sqlsource.Source.Validate(p.t.Context(), p.view(slog.LevelWarn)); err != nil {
		got = "refused: " + err.Error()
	}
	if got += p.log.String(); parts == "" && got != "" || parts != "" && !hasParts(got, parts) {
		p.t.Errorf("validation gives %q, want %q", got, parts)
	}
	p.log.text.Reset()
}

// restart ends the task. The next poll opens one with the changed settings.
func (p *poller) restart(changes settings) {
	if p.source != nil {
		p.must(p.source.Close())
	}
	p.source, p.partial = nil, nil
	maps.Copy(p.settings, changes)
}

func (p *poller) store(offset connect.SourceOffset) {
	p.must(sqlsource.Source.ValidateOffset(nil, offset))
	key, _ := json.Marshal(offset.Partition)
	p.offsets[string(key)] = offset
}

func (p *poller) poll() (err error) {
	if p.source == nil {
		p.metrics = prometheus.NewRegistry()
		task := connect.Task{Connector: *p.view(slog.LevelError), Count: 1, Metrics: p.metrics}
		p.source, err = sqlsource.Source.NewSource(context.Background(), &connect.SourceTask{Task: task, Offsets: slices.Collect(maps.Values(p.offsets))})
		p.must(err)
	}
	batch, err := p.source.Poll(p.t.Context())
	if p.partial = append(p.partial, batch.Records...); len(batch.Offsets) > 0 && !batch.Partial {
		p.records, p.partial = append(p.records, p.partial...), nil
		p.store(batch.Offsets[0])
	}
	if batch.Done != nil {
		batch.Done(connect.Receipt{})
	}
	return err
}

func (p *poller) until(what string, done func() bool) {
	p.t.Helper()
	wait.UntilState(p.t, what, func() (bool, any) {
		if err := p.poll(); !connect.IsRetriable(err) {
			p.must(err)
		}
		return done(), fmt.Sprintf("%d records, offsets %v, notices %s", len(p.records), p.offsets, &p.log)
	})
}

func (p *poller) metric(name string) float64 {
	families, err := p.metrics.Gather()
	p.must(err)
	for _, f := range families {
		if f.GetName() == "moldau_connect_sql_source_"+name {
			return f.Metric[0].GetCounter().GetValue() + f.Metric[0].GetGauge().GetValue()
		}
	}
	panic(name)
}

// settle waits for n records, and then for a whole further round.
func (p *poller) settle(n int) {
	p.t.Helper()
	p.until("records", func() bool { return len(p.records) >= n })
	rounds := p.metric("polls_total") + 2
	if p.settings["mode"] == "bulk" {
		rounds = 1
	}
	p.until("a round", func() bool { return p.metric("polls_total") >= rounds })
}

func field(r connect.Record, name string) any { return r.Value.Value.(*connect.Struct).Get(name) }

func (p *poller) ids() (ids []int32) {
	for _, r := range p.records {
		ids = append(ids, field(r, "id").(int32))
	}
	p.records = nil
	return ids
}

// reads expects exactly these rows since the last call.
func (p *poller) reads(want ...int32) []connect.Record {
	p.t.Helper()
	p.settle(len(want))
	records := p.records
	if got := p.ids(); !slices.Equal(got, want) {
		p.t.Fatalf("got rows %v, want %v", got, want)
	}
	return records
}

func (p *poller) notices(parts string) {
	p.t.Helper()
	if got := p.log.String(); !hasParts(got, parts) {
		p.t.Errorf("got notices %q, want %q", got, parts)
	}
}

// stops expects the task to fail without a record, and again after a restart.
func (p *poller) stops(parts string) {
	p.t.Helper()
	for range 2 {
		var err error
		wait.Until(p.t, parts, func() bool {
			err = p.poll()
			return err != nil && !connect.IsRetriable(err) || len(p.records) > 0
		})
		if err == nil || !hasParts(err.Error(), parts) {
			p.t.Fatalf("got %v and rows %v, want %q", err, p.ids(), parts)
		}
		p.restart(nil)
	}
}

// session returns a function that runs statements on one connection.
func (p *poller) session() func(statements ...string) {
	var exec func(string) error
	if ctx := p.t.Context(); p.postgres {
		conn := postgres.Connect(p.t, p.name)
		exec = func(statement string) error { _, err := conn.Exec(ctx, statement); return err }
	} else {
		conn, err := p.mariaDB.Conn(ctx)
		p.must(err)
		p.t.Cleanup(func() { conn.Close() })
		exec = func(statement string) error { _, err := conn.ExecContext(ctx, statement); return err }
	}
	return func(statements ...string) {
		for _, statement := range statements {
			if err := exec(statement); err != nil {
				p.t.Errorf("%s: %v", statement, err)
			}
		}
	}
}

// reader creates a user who may only read the table t.
func (d *target) reader() (login settings, account string) {
	user := "reader_" + d.name
	account = user + d.pick("", "@'127.0.0.1'")
	d.run("CREATE USER " + account + d.pick(" PASSWORD", " IDENTIFIED BY") + " 'secret'")
	d.run("GRANT SELECT ON t TO " + account)
	return settings{"connection.user": user, "connection.password": "secret"}, account
}
