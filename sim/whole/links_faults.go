package whole

import (
	"cmp"
	"context"
	"math/rand/v2"
	"time"
)

// troubleMax is how long the operator tries something before the faults end.
const troubleMax = 6 * time.Second

// startFaults disturbs both sites and the network between them, apart from what has an outage.
func (w *linksWorld) startFaults() {
	faults, cancel := context.WithCancel(context.Background())
	w.endFaults = cancel
	repeat := func(rng *rand.Rand, disturb func()) {
		w.faulting.Go(func() {
			for sleep(faults, between(rng, 0, 10*time.Second)); faults.Err() == nil; sleep(faults, between(rng, 0, 10*time.Second)) {
				disturb()
			}
		})
	}
	for _, s := range w.sites() {
		if s != w.down {
			repeat(s.rng, func() { s.disturbLinked(faults) })
		}
	}
	if rng := w.split(); !w.severed {
		repeat(rng, func() { w.disturbBetween(faults, rng) })
	}
}

// split returns a generator for another goroutine.
func (w *linksWorld) split() *rand.Rand { return rand.New(rand.NewPCG(w.seed, w.rng.Uint64())) }

// stopFaults causes no further fault. Those in the sites take their time.
func (w *linksWorld) stopFaults() {
	w.endFaults()
	w.faulting.Wait()
}

// heal ends all faults but an outage.
func (w *linksWorld) heal() {
	w.stopFaults()
	for _, s := range w.sites() {
		if s != w.down {
			s.endAllFaults()
		}
	}
}

// insist repeats an attempt amid the faults. If that takes long, it must succeed without them.
func (w *linksWorld) insist(what string, attempt func() error) error {
	for began := time.Now(); time.Since(began) < troubleMax; time.Sleep(recoveryPause) {
		if err := attempt(); err == nil || w.failure() != nil {
			return w.failure()
		}
	}
	w.heal()
	defer w.startFaults()
	return w.await(what, attempt)
}

// await repeats an attempt until it succeeds or the world has failed, for at most recoveryMax.
func (w *linksWorld) await(what string, attempt func() error) error {
	err := eventually(recoveryMax, what, func(context.Context) error {
		if err := attempt(); w.failure() == nil {
			return err
		}
		return nil
	})
	return cmp.Or(w.failure(), err)
}

// disturbLinked causes one fault in a site.
func (s *linkSite) disturbLinked(faults context.Context) {
	n := s.any()
	lasting := between(s.rng, time.Second/2, 4*time.Second)
	if (s.tiered || s.backedUp) && s.rng.IntN(4) == 0 { // so that uploads arrive after a cut
		s.bucket.fail(bucketLate, lasting, s.nodes...)
	}
	switch kind := s.rng.IntN(8); {
	case kind < 2 && (s.tiered || s.backedUp):
		s.disturbSite(faults)
	case kind < 2:
		s.killSome(n, lasting, n)
	case kind == 2, len(s.nodes) == 1:
		s.blackoutOf(n, lasting)
	case kind == 3:
		s.changeLeader(faults)
	case kind == 4:
		cl := s.client(s.operator)
		defer cl.Close()
		ctx, cancel := context.WithTimeout(faults, time.Second)
		defer cancel()
		t := pick(s.rng, linkedTopics...)
		s.move(ctx, cl, partitionName{topic: t.name, number: s.rng.Int32N(t.partitions)}, s.replicas)
	default:
		s.disturb()
	}
}

// disturbBetween causes one fault between the sites, and ends it.
func (w *linksWorld) disturbBetween(faults context.Context, rng *rand.Rand) {
	defer w.connect(w.distance)
	source, target := pick(rng, w.primary.nodes...), pick(rng, w.standby.nodes...)
	switch rng.IntN(5) {
	case 0:
		w.trace.add("the sites are parted")
		w.eachDirection(w.net.Cut)
	case 1:
		w.trace.add("nothing arrives from %s at %s", source.host, target.host)
		w.net.Cut(source.host, target.host)
	case 2:
		w.trace.add("connections between the sites break")
		w.eachDirection(func(from, to string) { w.net.Break(from, to, 0.5) })
	default:
		delay := between(rng, 50*time.Millisecond, 400*time.Millisecond)
		w.trace.add("the sites are %v apart", delay)
		w.connect(delay)
	}
	sleep(faults, between(rng, time.Second/2, 5*time.Second))
}

func (w *linksWorld) eachDirection(change func(from, to string)) {
	for _, a := range w.primary.nodes {
		for _, b := range w.standby.nodes {
			change(a.host, b.host)
			change(b.host, a.host)
		}
	}
}

func (w *linksWorld) connect(delay time.Duration) {
	w.eachDirection(func(from, to string) {
		w.net.Mend(from, to)
		w.net.SetDelay(from, to, delay)
	})
}

// beginOutage cuts the primary off, takes its power, or does the one after the other. Rarely it leaves the primary
// alone, so that the failover is a mistake.
func (w *linksWorld) beginOutage() {
	w.stopFaults()
	defer w.startFaults()
	kind := w.rng.IntN(8)
	if w.severed = kind < 5; w.severed {
		w.trace.add("%s IS CUT OFF", w.primary.name)
		w.eachDirection(w.net.Cut)
		time.Sleep(between(w.rng, 0, 2*time.Second))
	}
	if kind >= 3 && kind < 7 {
		w.trace.add("%s LOSES ITS POWER", w.primary.name)
		w.down = w.primary
		w.down.cutPower(w.down.nodes...)
	}
}

func (w *linksWorld) endOutage() {
	w.stopFaults()
	defer w.startFaults()
	w.trace.add("%s IS BACK", w.standby.name)
	w.connect(w.distance)
	if w.down != nil {
		w.down.endAllFaults()
	}
	w.down = nil
	w.severed = false
}

// interrupt ends the process of the standby's coordinator soon, unless stop is called before.
func (w *linksWorld) interrupt() (stop func() bool) {
	s := w.standby
	end := pick(w.rng, s.kill, s.cutPower)
	lasting := between(w.rng, 0, 3*time.Second)
	after := between(w.rng, 0, pick(w.rng, 20*time.Millisecond, 100*time.Millisecond, 500*time.Millisecond, 2*time.Second))
	return time.AfterFunc(after, func() {
		for _, n := range s.nodes {
			if s.serves(n) {
				w.trace.add("%s ends in the middle of a command", n.host)
				w.coverage.count(coveredInterrupted)
				end(n)
				s.startAfter(n, lasting)
				return
			}
		}
	}).Stop
}
