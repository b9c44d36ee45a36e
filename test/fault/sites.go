//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

const (
	// siteDelay is how long a packet takes from one site to another, so half of a round trip.
	siteDelay = 30 * time.Millisecond
	// leaderSite is the preferred.leader.racks of sites.sh.
	leaderSite int32 = 1
	// consumerSite is where the consumers with a client.rack run. It has only followers.
	consumerSite int32 = 2
	// siteStallMax bounds how long the loss of a site may stop a partition's writes. It is an election,
	// a broker session and the clients' request timeout, with room for a busy machine.
	siteStallMax = 20 * time.Second
)

// rack is the broker.rack that sites.sh gives a node.
func rack(site int32) string { return fmt.Sprintf("site-%d", site) }

// sitesRun is a cluster of three sites with one node each. The load's clients are outside of all
// sites and as far from each, so they outlive any of them. They read from consumerSite too, so
// that the history covers what followers serve.
type sitesRun struct {
	*run
	commands  []string // of the consumers, as NAME=COMMAND
	consumers []*rackConsumer
	writer    *kgo.Client
	ends      [partitions]int64 // of rackTopic, as acknowledged
}

// sites checks that consumers read from their own site, and that writes outlive each site.
func (s *stage) sites(ctx context.Context, seed uint64, consumers []string) error {
	if s.network == nil || len(consumers) == 0 {
		return errors.New("sites need -isolated and -with; run test/fault/sites.sh")
	}
	r := &sitesRun{run: s.newRun(seed), commands: consumers}
	defer r.stopClients()
	r.load.Rate = 100
	r.load.Options = append(r.load.Options, kgo.Rack(rack(consumerSite)))
	r.beforeLoad = r.checkRackReads
	if err := r.connect(nil); err != nil {
		return err
	}
	o, err := r.judged(ctx, func(n need) bool { return n == needsNetwork }, r.loseSites)
	if err == nil {
		fmt.Printf("ok     the history: %v\n", o)
	}
	return err
}

// connect delays every link, and drops everything on those that down accepts.
func (r *sitesRun) connect(down func(direction) bool) error {
	want := make(map[direction]quality)
	for from := clients; from <= nodes.Count; from++ {
		for to := clients; to <= nodes.Count; to++ {
			if d := (direction{from, to}); from != to && down != nil && down(d) {
				want[d] = quality{late: siteDelay, lost: 100}
			} else if from != to {
				want[d] = quality{late: siteDelay}
			}
		}
	}
	return r.network.set(want)
}

// loseSites loses each site once, that of the active controller first. Then it cuts the
// consumers' site off while its node keeps running.
func (r *sitesRun) loseSites(ctx context.Context) error {
	q, err := r.cluster.Quorum(ctx)
	if err != nil {
		return err
	}
	fmt.Printf("       the active controller is in %s\n", rack(q.Leader))
	for _, site := range append([]int32{q.Leader}, r.cluster.Others(q.Leader)...) {
		if err := r.lose(ctx, site); err != nil {
			return fmt.Errorf("losing %s: %w", rack(site), err)
		}
	}
	if err := r.isolate(ctx, consumerSite); err != nil {
		return fmt.Errorf("isolating %s: %w", rack(consumerSite), err)
	}
	return r.checkLocalAgain(ctx)
}

// lose cuts a site's links before it kills its node, so that no closed connection tells the others.
func (r *sitesRun) lose(ctx context.Context, site int32) error {
	r.say("%s is lost", rack(site))
	if err := r.connect(func(d direction) bool { return d.from == site || d.to == site }); err != nil {
		return err
	}
	if err := killed(r.run, site); err != nil {
		return err
	}
	if err := r.goesOn(ctx, site, "lost"); err != nil {
		return err
	}
	if err := errors.Join(r.connect(nil), start(r.run, site)); err != nil {
		return err
	}
	return r.recovered(ctx)
}

// isolate cuts a site off from the other sites. Consumers outside still reach its node, which
// must send them to the leader instead of serving them a log that no longer grows.
func (r *sitesRun) isolate(ctx context.Context, site int32) error {
	var outside []*rackConsumer
	for _, command := range r.commands {
		c, err := r.startConsumer(ctx, clients, "outside-"+command, rack(site))
		if err != nil {
			return err
		}
		defer c.stop()
		outside = append(outside, c)
	}
	r.say("%s is isolated", rack(site))
	if err := r.connect(func(d direction) bool { return d.from == site && d.to != clients || d.to == site && d.from != clients }); err != nil {
		return err
	}
	if err := r.goesOn(ctx, site, "isolated"); err != nil {
		return err
	}
	for _, c := range outside {
		if _, err := c.await(ctx, r.ends); err != nil {
			return err
		}
	}
	fmt.Printf("ok     %d consumers that read from the isolated %s go on at the leaders\n", len(outside), rack(site))
	if err := r.connect(nil); err != nil {
		return err
	}
	return r.recovered(ctx)
}

// goesOn checks that every partition takes writes without a site, and that the consumers get them
// unless they are in that site.
func (r *sitesRun) goesOn(ctx context.Context, without int32, how string) error {
	r.struck++
	if err := pause(ctx, takesEffect); err != nil {
		return err
	}
	if err := r.progress(ctx); err != nil {
		return err
	}
	stall := r.load.Acked.TakeLongestPause()
	if r.pauses = append(r.pauses, stall); stall.Length > siteStallMax {
		return fmt.Errorf("writes stalled for %v, more than %v", stall, siteStallMax)
	}
	if err := r.write(ctx, 1, 1); err != nil {
		return err
	}
	if without != consumerSite {
		if err := r.awaitConsumers(ctx); err != nil {
			return err
		}
	}
	fmt.Printf("ok     %s is %s: writes go on after %v\n", rack(without), how, stall.Length.Round(time.Millisecond))
	return nil
}

// recovered waits until every replica is in sync, leaderSite leads, and the consumers have caught up.
func (r *sitesRun) recovered(ctx context.Context) error {
	r.say("all sites are connected")
	if err := r.cluster.Await(ctx, "the cluster is healthy again", r.cluster.Well); err != nil {
		return err
	}
	// The controller would do this only after leader.imbalance.check.interval.seconds.
	if _, err := kadm.NewClient(r.writer).ElectLeaders(ctx, kadm.ElectPreferredReplica, nil); err != nil {
		return err
	}
	if err := r.cluster.Await(ctx, "the preferred site leads again", r.checkPlacement); err != nil {
		return err
	}
	return r.awaitConsumers(ctx)
}
