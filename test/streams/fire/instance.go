//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

// patience limits every wait that is not measured.
const patience = 3 * time.Minute

// newInstance returns a process that runs a subcommand of this program, with its state directory
// and its log in dir.
func newInstance(id int, dir, command string, args ...string) *nodes.Node {
	state := filepath.Join(dir, fmt.Sprint(command, id))
	n := nodes.FromCommand(id, append([]string{os.Args[0], command, "-state", state}, args...), state+".log")
	n.Data = state
	return n
}

// committedReader returns a client that reads the committed records of topics from their start.
//
// It returns transaction markers too. franz-go takes its leader epoch from the last record that it
// returns, so it would report data loss after passing a marker that was the first of a new epoch.
func committedReader(brokers []string, topics ...string) (*kgo.Client, error) {
	return kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topics...), kgo.KeepControlRecords(),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.MetadataMinAge(100*time.Millisecond))
}

// sleep returns the cause if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
