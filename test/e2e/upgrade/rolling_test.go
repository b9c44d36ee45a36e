//go:build upgrade && linux

package upgrade

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/moldau/moldau/test/harness/history"
	"github.com/moldau/moldau/test/harness/load"
	"github.com/moldau/moldau/test/harness/nodes"
)

// TestRollingUpgrade restarts one node at a time while clients produce with acks=all and consume in
// groups: to this tree, back to the release, and to this tree again. Then it finalizes.
func TestRollingUpgrade(t *testing.T) {
	ways := []shutdown{cleanStop, kill9}
	if testing.Short() {
		ways = ways[:1]
	}
	for _, r := range sharingReleases() {
		for _, how := range ways {
			t.Run(fmt.Sprintf("%s/%s", r.version, how), func(t *testing.T) { testRollingUpgrade(t, r.binary(t), how) })
		}
	}
}

func testRollingUpgrade(t *testing.T, released string, how shutdown) {
	c := startCluster(t, nodes.Count, released)
	l := c.startLoad()
	for _, binary := range []string{current, released, current} {
		for _, n := range c.Nodes {
			l.awaitProgress()
			c.restart(n, how, binary)
		}
	}
	l.awaitProgress()
	c.mustRun(current, "cluster", "upgrade")
	c.awaitFinalized()
	l.awaitProgress()
	l.stopAndCheck()
	c.mustRun(released, "cluster", "health")
}

// TestUpgradeByRoll upgrades with moldau cluster roll, for which 0.2.0 has neither maintenance mode
// nor process ids. The long form first restarts the release as it is, and also goes back to it.
func TestUpgradeByRoll(t *testing.T) {
	for _, r := range testedReleases(release.isPredecessor) {
		t.Run(r.version, func(t *testing.T) { testUpgradeByRoll(t, r.binary(t)) })
	}
}

func testUpgradeByRoll(t *testing.T, released string) {
	binaries := []string{released, current, released, current}
	if testing.Short() {
		binaries = []string{current}
	}
	c := startCluster(t, nodes.Count, released)
	l := c.startLoad()
	for _, binary := range binaries {
		l.awaitProgress()
		restart := func(n *nodes.Node) error {
			if err := n.Stop(); err != nil {
				return err
			}
			n.Moldau = binary
			return n.Start()
		}
		must(t, c.Roll(c.ctx, current, restart, func(line string) { t.Log(line) }, "--pause", "0s", "--timeout", "1m"))
	}
	c.mustRun(current, "cluster", "upgrade")
	l.awaitProgress()
	l.stopAndCheck()
}

// runningLoad is clients that record what they send and what is acknowledged.
type runningLoad struct {
	load.Load
	c                        *cluster
	events                   bytes.Buffer
	failed                   chan error
	stopWriting, stopReading context.CancelFunc
	producers, consumers     *sync.WaitGroup
}

func (c *cluster) startLoad() *runningLoad {
	const partitions = 6
	c.createTopic("load", partitions, "min.insync.replicas", "2")
	l := &runningLoad{c: c, failed: make(chan error, 1)}
	l.Load = load.Load{Brokers: c.seeds(), Topic: "load", Partitions: partitions, Producers: 2, Groups: 1, Rate: 500, Size: 200,
		Out: history.NewWriter(&l.events), Acked: load.NewAcks(partitions)}
	var writing, reading context.Context
	writing, l.stopWriting = context.WithCancel(c.ctx)
	reading, l.stopReading = context.WithCancel(c.ctx)
	l.producers, l.consumers = l.Produce(c.ctx, writing, l.failed), l.Consume(c.ctx, reading, l.failed)
	return l
}

// awaitProgress waits until every partition has acknowledged more records with the present binaries.
func (l *runningLoad) awaitProgress() {
	l.c.t.Helper()
	const records = 50
	before := l.Acked.Counts()
	l.c.await("every partition acknowledges records", func(context.Context) error {
		l.mustNotHaveFailed()
		if now := l.Acked.Counts(); !slices.EqualFunc(before, now, func(was, is int64) bool { return is >= was+records }) {
			return fmt.Errorf("acknowledged per partition: %v, then %v", before, now)
		}
		return nil
	})
}

func (l *runningLoad) mustNotHaveFailed() {
	select {
	case err := <-l.failed:
		l.c.t.Fatalf("a client failed: %v", err)
	default:
	}
}

// stopAndCheck fails if a record was lost, duplicated or reordered, or a committed offset went back.
func (l *runningLoad) stopAndCheck() {
	t := l.c.t
	l.stopWriting()
	l.producers.Wait()
	l.c.await("the groups have consumed everything", l.AwaitGroups)
	l.stopReading()
	l.consumers.Wait()
	l.mustNotHaveFailed()
	reads, err := l.ReadAll(l.c.ctx)
	must(t, err)
	for _, r := range reads {
		l.Out.Read(r)
	}
	must(t, l.Out.Flush())
	h, err := history.Parse(&l.events)
	must(t, err)
	verdict := h.Judge()
	if !verdict.OK() || verdict.Acked != verdict.Sent || verdict.Read != verdict.Sent || verdict.Commits == 0 {
		t.Errorf("violations: %v", verdict.Violations[:min(len(verdict.Violations), 10)])
	}
	t.Logf("%d records sent, %d acknowledged, %d read; %d commits", verdict.Sent, verdict.Acked, verdict.Read, verdict.Commits)
}
