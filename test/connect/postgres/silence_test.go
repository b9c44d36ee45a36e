//go:build manual && unix

package postgres

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestServerThatStopsAnsweringIsReported(t *testing.T) {
	k := newDatabase(t, ownServer(t), fourRows).task("snapshot.mode", "no_data")
	k.catchUp()
	pid, err := strconv.Atoi(k.text("SELECT active_pid FROM pg_replication_slots"))
	if err != nil {
		t.Fatal(err)
	}
	signal := func(s syscall.Signal) {
		if err := syscall.Kill(pid, s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	k.exec("INSERT INTO t VALUES (1, 1)")
	wait.Until(t, "an error", func() bool { _, err = k.source.Poll(t.Context()); return err != nil })
	signal(syscall.SIGCONT)
	if !connect.IsRetriable(err) || !strings.Contains(err.Error(), "does not answer") {
		t.Errorf("got %v", err)
	}
	k.expect("c[1 1]")
}
