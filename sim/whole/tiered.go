package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	tieredBrokers = 4
	// tieredFaults is how long a tiered world is disturbed.
	tieredFaults = 30 * time.Second
)

// tieredWorld is a cluster with tiered topics and a bucket.
type tieredWorld struct {
	*bucketWorld
	// unclean is set if topics have few replicas, and the operator elects any that is up.
	unclean bool
	model   *model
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
	w := &tieredWorld{bucketWorld: newBucketWorld(newMachines(seed, loud), objstore.NewMemory(), newTieredCoverage()), unclean: seed%2 == 0, model: &model{}}
	w.bucket.watched = newBucketWatcher(w, w.bucket.objects)
	w.trace.watch = func(line string) { w.coverage.watch(tieredPhrases, line) }
	w.addNodes(tieredBrokers + pick(w.rng, 1, 1, 1, 1, 3))
	w.voters = w.nodes[tieredBrokers:]
	for _, n := range w.voters {
		n.controllerOnly = true
	}
	for _, n := range w.nodes {
		n.settings = parseSettings(w.settings(n, "file:///bucket"))
		w.net.SetDelay(operatorHost, n.host, w.delay)
	}
	w.calm()
	return w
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
