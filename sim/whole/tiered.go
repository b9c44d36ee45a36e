package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/moldau/moldau/sim/machine"
)

const (
	tieredBrokers = 4
	// tieredFaults is how long a tiered world is disturbed.
	tieredFaults = 30 * time.Second
	taskInterval = time.Second
	grace        = 3 * time.Second
	// operatorHost is never cut off.
	operatorHost = "operator"
)

// tieredWorld is a cluster with tiered topics and a bucket.
type tieredWorld struct {
	*world
	// unclean is set if topics have few replicas, and the operator elects any that is up.
	unclean  bool
	bucket   *faultyBucket
	model    *model
	coverage Coverage
	operator *machine.Process
	// operating counts the operator's goroutines that end with the faults.
	operating sync.WaitGroup
}

// RunTiered runs the tiered world of a seed, in a bubble. It returns the last events too.
func RunTiered(seed uint64, loud bool) (covered Coverage, events string, err error) {
	w := newTieredWorld(seed, loud)
	for _, n := range w.nodes {
		w.start(n)
	}
	if err := w.play(); err != nil {
		w.failf("%w", err)
	}
	events = w.trace.String()
	w.close()
	w.operator.Kill()
	time.Sleep(recoveryMax) // lets the timers of faults expire
	return w.coverage, events, w.failure()
}

func newTieredWorld(seed uint64, loud bool) *tieredWorld {
	w := &tieredWorld{world: newMachines(seed, loud), unclean: seed%2 == 0, model: &model{}, coverage: newCoverage()}
	w.supervised = true
	w.durability = "fsync" // so only an unclean election may lose records
	w.delay = time.Millisecond
	w.operator = w.net.Start(operatorHost)
	w.bucket = newFaultyBucket(w)
	w.bucketOf = w.bucket.storeOf
	w.trace.watch = w.coverage.watch
	w.addNodes(tieredBrokers + pick(w.rng, 1, 1, 1, 1, 3))
	var voters []string
	for _, n := range w.nodes[tieredBrokers:] {
		n.controllerOnly = true
		voters = append(voters, fmt.Sprintf("%d@%s", n.id, n.control()))
	}
	for _, n := range w.nodes {
		n.settings = parseSettings(tieredSettings(n, strings.Join(voters, ",")))
		w.net.SetDelay(operatorHost, n.host, w.delay)
	}
	w.calm()
	return w
}

func tieredSettings(n *node, voters string) []string {
	role, listener := "broker", "PLAINTEXT://"+n.address()
	if n.controllerOnly {
		role, listener = "controller", "CONTROLLER://"+n.control()
	}
	return []string{
		fmt.Sprint("node.id=", n.id),
		"process.roles=" + role,
		"listeners=" + listener,
		"log.dirs=" + dataDir,
		"controller.quorum.voters=" + voters,
		"controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"auto.create.topics.enable=false",
		"auto.leader.rebalance.enable=false",
		"balancer.enable=false",
		"log.ack.durability=" + n.world.durability,
		"transaction.state.log.num.partitions=1",
		"metadata.log.max.record.bytes.between.snapshots=20000",
		"replica.lag.time.max.ms=3000",
		"replica.high.watermark.checkpoint.interval.ms=3000",
		"log.initial.task.delay.ms=0",
		"log.retention.check.interval.ms=1000",
		"log.cleaner.backoff.ms=1000",
		"log.cleaner.dedupe.buffer.size=1100000",
		"remote.log.storage.system.enable=true",
		"remote.storage.url=file:///bucket",
		fmt.Sprint("remote.log.manager.task.interval.ms=", taskInterval.Milliseconds()),
		fmt.Sprint("remote.log.delete.grace.ms=", grace.Milliseconds()),
	}
}

// play disturbs the cluster under its clients, lets it heal, and judges it.
func (w *tieredWorld) play() error {
	background, stop := context.WithCancel(context.Background())
	defer w.reading.Wait()
	defer stop()
	if err := w.createTieredTopics(); err != nil {
		return err
	}
	faults, endFaults := context.WithTimeout(background, tieredFaults)
	defer endFaults()
	if w.rng.IntN(3) == 0 {
		w.bucket.refuseRewrites(tieredFaults)
	}
	w.startWriters(faults)
	w.startOperator(faults, background)
	for i := range uint64(2) {
		w.reading.Go(func() { w.browse(faults, w.random(40+i)) })
	}
	for faults.Err() == nil && w.failure() == nil {
		sleep(faults, between(w.rng, 0, 2*time.Second))
		w.disturbTiered(faults)
	}
	endFaults()
	w.endFaults()
	w.bucket.heal()
	w.operating.Wait()
	w.writing.Wait()
	if err := w.failure(); err != nil {
		return err
	}
	err := w.finishTiered()
	if violation := w.model.judge(); violation != nil {
		return violation // which is more precise than a stall that it causes
	}
	return err
}

// random returns the generator of one goroutine.
func (w *world) random(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(w.seed, stream)) }

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func between(rng *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(rng.Int64N(int64(most-least)))
}

// eventually repeats an attempt until it succeeds, for at most the given time.
func eventually(limit time.Duration, what string, attempt func(context.Context) error) error {
	for began := time.Now(); ; time.Sleep(recoveryPause) {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return nil
		}
		if time.Since(began) > limit {
			return fmt.Errorf("%s has failed for %v: %w", what, limit, err)
		}
	}
}
