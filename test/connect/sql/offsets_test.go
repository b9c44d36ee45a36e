//go:build manual

package sql

import (
	"context"
	"strconv"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/connect/sqlsink"
)

func item(n int) connect.Record { return plain("", `{"n": %d}`, n) }

func TestKit(t *testing.T) {
	t.Parallel()
	for _, server := range serverNames {
		t.Run(server, func(t *testing.T) {
			connecttest.TestSink(t, sqlsink.Sink, func(t *testing.T) connecttest.SinkSystem {
				t.Parallel()
				d := newTarget(t, server)
				d.run("CREATE TABLE t (n int CHECK (n >= 0))")
				p := d.proxied()
				return connecttest.SinkSystem{
					Config: d.config(nil), ExactlyOnce: true, Record: item, Read: d.items,
					// The database finds the first kind, and the sink the second.
					Invalid: func(n int) connect.Record { return plain("", `{"n": %s}`, []string{"-1", "0.5"}[n/2%2]) },
					Outage:  func() func() { p.down.Store(true); return func() { p.down.Store(false) } },
				}
			})
		})
	}
}

func (d *target) items(ctx context.Context) (items []int, err error) {
	rows, err := d.query(ctx, "SELECT n FROM t")
	for _, row := range rows {
		n, _ := strconv.Atoi(row)
		items = append(items, n)
	}
	return items, err
}

func TestZombie(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (n int)")
		zombie := d.open(nil)
		zombie.put(item(0))
		successor := d.open(nil)
		expectError(t, zombie.try(item(1)), "another task has taken over")
		successor.put(item(1), item(2))
		err := zombie.try(item(1), item(2), item(3))
		if expectError(t, err, "another task has taken over"); connect.IsRetriable(err) {
			t.Error("the zombie would retry for ever")
		}
		d.expect("SELECT n FROM t ORDER BY n", "0", "1", "2")
		d.expect("SELECT connector, topic, topic_partition, next_offset, format_version FROM moldau_sink_offsets", "test|t|0|3|1")
	})
}

func TestLostCommitResponse(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (n int CHECK (n >= 0))")
		p := d.proxied()
		s := d.open(nil)
		records := []connect.Record{item(0), item(1), item(-1), plain("", `{"n": 0.5}`), item(2)}
		p.loseCommit.Store(true)
		if err := s.try(records...); !connect.IsRetriable(err) {
			t.Fatalf("got %v, want a retriable error", err)
		}
		d.expect("SELECT n FROM t ORDER BY n", "0", "1")
		s.put(records...)
		d.expect("SELECT n FROM t ORDER BY n", "0", "1", "2")
		s.expectRejected("3: ...rounded", "2: ")
	})
}

func TestRewind(t *testing.T) {
	onAll(t, func(t *testing.T, d *target) {
		d.run("CREATE TABLE t (n int)")
		s := d.open(nil)
		s.put(item(0), item(1))
		d.run("UPDATE moldau_sink_offsets SET next_offset = 1 WHERE connector = 'test'")
		expectError(t, s.try(item(2)), "went back from 2 to 1")
		if s = d.open(nil); s.next != 1 {
			t.Fatalf("resumed at %d, want 1", s.next)
		}
		s.next = 0
		expectError(t, s.try(item(0)), "if the topic was recreated")

		d.run("DELETE FROM moldau_sink_offsets WHERE connector = 'test'")
		if offsets, err := d.open(nil).Resume(t.Context()); len(offsets) > 0 || err != nil {
			t.Errorf("resumed at %v, %v; want the group's offsets", offsets, err)
		}
		d.run("UPDATE moldau_sink_offsets SET format_version = 2")
		_, err := s.Resume(t.Context())
		expectError(t, err, "format version 2...upgrade the worker")
	})
}

// TestServerCrash is not parallel, so it ends before the other tests use the servers.
func TestServerCrash(t *testing.T) {
	for i, server := range []interface {
		Crash()
		Start() error
	}{postgres, mariaDB, mySQL}[:len(serverNames)] {
		d := newTarget(t, serverNames[i])
		s := d.open(settings{"auto.create": "true"})
		s.put(item(0))
		server.Crash()
		for range 2 { // with the old connection, and with none
			if err := s.try(item(1)); !connect.IsRetriable(err) {
				t.Errorf("%s: got %v, want a retriable error", serverNames[i], err)
			}
		}
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		s.put(item(1))
		d.expect("SELECT n FROM t ORDER BY n", "0", "1")
	}
}
