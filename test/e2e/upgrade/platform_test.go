//go:build upgrade && linux

package upgrade

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/moldau/moldau/test/harness/nodes"
)

// A part is one kind of thing that the platform stores. In each round it checks all that it stored
// in the earlier ones, and stores more. Parts run at the same time, and do not share topics.
type part func(r *round)

// A round is the time between two restarts of everything.
type round struct {
	*cluster
	number    int
	release   release // that the first round runs
	version   programs
	ended     shutdown // how the round before ended
	processes *processes
}

// programs are built from one version of the source.
type programs struct{ moldau, streamsApp string }

// TestReleasedPlatformOpens stops the brokers, the registry, Connect and a Streams application, and
// starts them all with other binaries: forward, back, forward to finalize, and once more. The short
// form goes back after a clean stop, and finalizes after kill -9.
func TestReleasedPlatformOpens(t *testing.T) {
	tree := programs{current, buildStreamsApp(t, "counter", repository, t.TempDir())}
	for _, r := range testedReleases(hasPlatform) {
		t.Run(r.version, func(t *testing.T) {
			released := programs{r.binary(t), buildStreamsApp(t, "counter", r.source(t), r.cacheDir(t))}
			for _, how := range []shutdown{cleanStop, kill9} {
				t.Run(string(how), func(t *testing.T) { testPlatformOpens(t, r, how, roundVersions(r, how, released, tree)) })
			}
		})
	}
}

// roundVersions returns the programs of each round.
func roundVersions(r release, how shutdown, released, tree programs) []programs {
	versions := []programs{released, tree}
	if r.isPredecessor() && (!testing.Short() || how == cleanStop) {
		versions = append(versions, released)
	}
	switch {
	case !testing.Short():
		versions = append(versions, tree, tree)
	case len(versions) == 2:
		versions = append(versions, tree)
	}
	return versions
}

func testPlatformOpens(t *testing.T, r release, how shutdown, versions []programs) {
	c := newCluster(t, nodes.Count)
	c.configurePlatform(versions[0].moldau)
	if r.atLeast("0.3.0") {
		c.configureLevel7(versions[0].moldau)
	}
	c.start(versions[0].moldau)
	stages := newStages(t, r)
	running := &processes{}
	t.Cleanup(func() { running.close(t) })
	for number, version := range versions {
		if number > 0 {
			running.end(t, how)
			c.restartAll(how, version.moldau)
		}
		if number == len(versions)-2 && version == versions[number+1] { // there is no going back any more
			c.mustRun(current, "cluster", "upgrade")
			c.awaitFinalized()
		}
		for _, parts := range stages {
			runParts(parts, round{cluster: c, number: number, release: r, version: version, ended: how, processes: running})
		}
	}
}

// newStages returns the parts that a release has, by name. A round runs one stage after the other.
func newStages(t *testing.T, r release) []map[string]part {
	parts := map[string]part{
		"transactions": newTransactions(t),
		"queue":        queueRound,
		"security":     securityRound,
		"move":         moveRound,
		"registry":     newRegistry(),
		"connect":      newConnect(t, r),
		"streams":      streamsRound,
	}
	if !r.atLeast("0.3.0") {
		return []map[string]part{parts}
	}
	bucket := new(bucketData)
	parts["tiered"] = bucket.tieredRound
	parts["undelete"] = newUndelete()
	parts["link"] = newLink(t, r.binary(t))
	parts["tokens"] = newTokens()
	parts["streams group"] = new(streamsGroup).round
	return []map[string]part{parts, {"backup": bucket.backupRound}}
}

func runParts(parts map[string]part, shared round) {
	var all sync.WaitGroup
	for name, p := range parts {
		all.Go(func() {
			shared.t.Run(fmt.Sprintf("round %d/%s", shared.number, name), func(t *testing.T) {
				r := shared
				r.cluster = shared.in(t)
				p(&r)
			})
		})
	}
	all.Wait()
	if shared.t.Failed() {
		shared.t.FailNow()
	}
}

// platformSettings turn on ACLs, keep the internal topics small, and let a throttled move take
// many fetches.
const platformSettings = `authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
sasl.enabled.mechanisms=SCRAM-SHA-256
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT
balancer.enable=false
replica.fetch.max.bytes=65536
group.share.min.heartbeat.interval.ms=200
group.share.heartbeat.interval.ms=200
group.share.assignment.interval.ms=0
share.coordinator.state.topic.num.partitions=3
transaction.state.log.num.partitions=3
`

func (c *cluster) configurePlatform(binary string) {
	secret := c.path("cluster.secret")
	must(c.t, run(".", binary, "secret", "new", "--out", secret))
	c.override(lines(platformSettings)...)
	c.override("cluster.secret.file=" + secret)
	for _, n := range c.Nodes {
		id := int32(n.ID)
		listeners := fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s,USERS://%s", c.Address(id), c.ControllerAddress(id), c.extraAddress(n.ID))
		n.Args = append(n.Args, "--override", listeners)
	}
}

// level7Settings turn on what came with moldau.version 7. The members of a streams group send no
// heartbeats between two rounds, so their sessions are long.
const level7Settings = `backup.enable=true
delete.topic.retention.ms=86400000
delegation.token.secret.key=the-key-of-the-upgrade-test-0123456789
group.streams.initial.rebalance.delay.ms=0
group.streams.assignment.interval.ms=0
group.streams.num.warmup.replicas=0
group.streams.max.session.timeout.ms=900000
group.streams.session.timeout.ms=900000
`

func (c *cluster) configureLevel7(binary string) {
	key := c.path("backup.key")
	must(c.t, run(".", binary, "secret", "new", "--out", key))
	c.addBucket()
	c.override(lines(level7Settings)...)
	c.override("backup.key.file=" + key)
}

// ask runs a command of the round's binary, and decodes the JSON that it prints.
func (r *round) ask(ctx context.Context, into any, command ...string) error {
	versioned := nodes.Cluster{Moldau: r.version.moldau, Port: r.Port, Nodes: r.Nodes}
	return versioned.Ask(ctx, into, command...)
}

// path names a file that lasts for all rounds.
func (c *cluster) path(name string) string { return filepath.Join(filepath.Dir(c.Node(1).Data), name) }

// named returns the name of something that belongs to a round.
func named(what string, round int) string { return fmt.Sprint(what, "-", round) }

// upTo returns the names of some things for each round up to last, in order.
func upTo(last int, what ...string) (names []string) {
	for round := range last + 1 {
		for _, w := range what {
			names = append(names, named(w, round))
		}
	}
	return names
}

func same[T comparable](what string, got, want []T) error {
	if !slices.Equal(got, want) {
		return fmt.Errorf("%s: got %v, want %v", what, got, want)
	}
	return nil
}
