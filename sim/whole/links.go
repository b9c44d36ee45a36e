package whole

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/sim/machine"
)

// handovers is how often the primary changes in a world of links.
const handovers = 2

// The events that a world of links counts, besides some of the other worlds'.
const (
	coveredFailovers   = "failovers"
	coveredAborting    = "failovers that aborted"
	coveredPromotions  = "promotions"
	coveredCuts        = "reversals that cut"
	coveredSavings     = "reversals that saved"
	coveredSaved       = "records saved"
	coveredSavedEarly  = "records saved from below the cut"
	coveredUncuttable  = "topics that could not be cut"
	coveredInterrupted = "interrupted commands"
	coveredGrown       = "partitions added"
	coveredPrefixes    = "partitions compared while linked"
	coveredPositions   = "positions checked"
)

// The topics of a world of links. Partitions are added to ordersTopic, and trimmedTopic loses its oldest records.
var (
	ordersTopic  = &backupTopic{name: "orders", partitions: 2, segmentBytes: 4000}
	trimmedTopic = &backupTopic{name: "trimmed", partitions: 1, segmentBytes: 2500}
	stockTopic   = &backupTopic{name: "stock", partitions: 1, compacted: true, segmentBytes: 2500}

	linkedTopics = []*backupTopic{ordersTopic, trimmedTopic, stockTopic}
)

// linksWorld is two sites, of which one takes writes and the other follows it. Its fields belong to the goroutine of
// play, which changes them only while no faults are being caused.
type linksWorld struct {
	seed     uint64
	rng      *rand.Rand
	trace    *trace
	net      *machine.Network
	coverage Coverage
	ledger   *ledger

	primary, standby *linkSite
	load             *load // of the primary

	distance time.Duration // between the sites
	severed  bool          // nothing arrives from one site at the other
	down     *linkSite     // has no power, unless the timer of an earlier fault starts a node

	endFaults context.CancelFunc
	faulting  sync.WaitGroup
}

// A linkSite is one cluster of a world of links.
type linkSite struct {
	*site
	name             string
	replicas         int16
	tiered, backedUp bool

	// deleted has the ids of the topics that the operator has deleted. A broker that is cut off still shows them.
	deleted map[[16]byte]bool
	// informed is set once every broker is known to have learned of the last reversal.
	informed bool
}

// RunLinks runs the world of links of a seed, in a bubble. It returns the last events too.
func RunLinks(seed uint64, keyFile string, loud bool) (covered Coverage, events string, err error) {
	key, err := config.ReadBackupKey(keyFile)
	if err != nil {
		return nil, "", err
	}
	w := newLinksWorld(seed, loud)
	w.primary = w.addSite(0, "east", keyFile, key)
	w.standby = w.addSite(1, "west", keyFile, key)
	if err := w.play(); err != nil {
		w.primary.failf("%w", err)
	}
	events = w.trace.String()
	w.stopFaults()
	for _, s := range w.sites() {
		s.close()
		s.operator.Kill()
	}
	time.Sleep(recoveryMax) // lets the timers of faults expire
	return w.coverage, events, w.failure()
}

func newLinksWorld(seed uint64, loud bool) *linksWorld {
	w := &linksWorld{
		seed:      seed,
		rng:       rand.New(rand.NewPCG(seed, 6)),
		trace:     &trace{began: time.Now(), loud: loud},
		net:       machine.NewNetwork(seed),
		ledger:    newLedger(),
		endFaults: func() {},
	}
	w.distance = pick(w.rng, time.Millisecond, 10*time.Millisecond, 50*time.Millisecond)
	w.coverage = newCoverage(nil, coveredAcks, coveredMoves, coveredTrims, coveredLateWrites, coveredPoints, coveredNows, coveredVerified,
		coveredFailovers, coveredAborting, coveredPromotions, coveredCuts, coveredSavings, coveredSaved, coveredSavedEarly,
		coveredUncuttable, coveredInterrupted, coveredGrown, coveredPrefixes, coveredPositions)
	return w
}

func (w *linksWorld) addSite(number int, name, keyFile string, key *objstore.Key) *linkSite {
	machines := newMachinesIn(w.net, w.trace, w.seed+uint64(number)<<32)
	machines.subnet = number
	s := &linkSite{
		site: &site{
			bucketWorld: newBucketWorld(machines, objstore.NewMemory(), w.coverage),
			key:         key,
			journal:     w.ledger.journal,
			points:      map[bucket.PointID]*bucket.Point{},
		},
		name:     name,
		replicas: pick[int16](w.rng, 1, 1, 2, 3, 3),
		tiered:   w.rng.IntN(5) == 0,
		backedUp: w.rng.IntN(6) == 0,
		deleted:  map[[16]byte]bool{},
	}
	if s.replicas == 1 {
		s.addNodes(1)
	} else {
		s.addNodes(3)
	}
	s.voters = s.nodes
	for _, n := range s.nodes {
		lines := append(s.settings(n, bucketURL+name), "offsets.topic.num.partitions=1", "transaction.abort.timed.out.transaction.cleanup.interval.ms=1000")
		if s.backedUp {
			lines = append(lines, backupSettings(keyFile)...)
		}
		n.settings = parseSettings(lines)
		s.net.SetDelay(operatorHost, n.host, s.delay)
	}
	s.calm()
	w.trace.add("%s has %d nodes from %s on, and %d replicas; tiered %t, backed up %t", name, len(s.nodes), s.nodes[0].host, s.replicas, s.tiered, s.backedUp)
	return s
}

func (w *linksWorld) sites() []*linkSite { return []*linkSite{w.primary, w.standby} }

func (w *linksWorld) failure() error { return cmp.Or(w.primary.failure(), w.standby.failure()) }

func (w *linksWorld) play() error {
	if err := w.found(); err != nil {
		return err
	}
	w.load = w.startLoad(ordersTopic.partitions)
	defer func() { w.load.stop() }()
	time.Sleep(between(w.rng, 0, 3*time.Second))
	w.startFaults()
	if err := w.link(); err != nil {
		return err
	}
	for turn := range handovers {
		if err := w.follow(between(w.rng, 2*time.Second, 8*time.Second)); err != nil {
			return err
		}
		fails := w.rng.IntN(4) < []int{3, 1}[turn]
		if err := w.handOver(fails); err != nil {
			return err
		}
	}
	if err := w.follow(between(w.rng, time.Second, 4*time.Second)); err != nil {
		return err
	}
	return w.finish()
}

func (w *linksWorld) found() error {
	w.connect(w.distance)
	var topics []*backupTopic
	for _, t := range linkedTopics {
		own := *t
		own.replicas = w.primary.replicas
		own.tiered = w.primary.tiered
		topics = append(topics, &own)
	}
	for _, n := range w.standby.nodes {
		w.standby.start(n)
	}
	return cmp.Or(w.primary.startWith(topics), w.standby.awaitWhole(recoveryMax))
}

// follow lets the standby copy for a while, and compares it with the primary.
func (w *linksWorld) follow(lasting time.Duration) error {
	for began := time.Now(); time.Since(began) < lasting && w.failure() == nil; {
		time.Sleep(between(w.rng, time.Second/2, 3*time.Second))
		w.standby.informed = w.standby.informed || w.standby.isWhole()
		if w.standby.informed {
			w.sample()
		}
	}
	return cmp.Or(w.failure(), w.insist("finding every topic on the standby", w.tend))
}

// handOver makes the standby the primary, and the primary its standby.
func (w *linksWorld) handOver(fails bool) error {
	old := w.load
	defer old.stop()
	takeOver := w.promote
	if fails {
		takeOver = w.failOver
	}
	partitions, err := takeOver()
	if err == nil {
		err = w.checkTakenPositions()
	}
	if err != nil {
		return err
	}
	w.stopFaults()
	w.primary, w.standby = w.standby, w.primary
	w.trace.add("%s IS THE PRIMARY", w.primary.name)
	w.load = w.startLoad(partitions)
	w.startFaults()
	time.Sleep(between(w.rng, 0, 4*time.Second))
	w.endOutage()
	time.Sleep(between(w.rng, 0, 2*time.Second))
	old.stopChores()
	if w.rng.IntN(3) > 0 { // else the reversal has to fence the producers
		old.stop()
	}
	return w.reverse()
}

// finish ends the faults and the load, and judges what both sites have then.
func (w *linksWorld) finish() error {
	w.heal()
	w.load.stop()
	for _, s := range w.sites() {
		if err := s.awaitWhole(recoveryMax); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	var final logs
	err := w.await("catching up", func() (err error) {
		final, err = w.readCaughtUp()
		return err
	})
	for _, s := range w.sites() {
		if err == nil {
			err = w.finishSite(s, final)
		}
	}
	if err == nil {
		err = w.readSaved()
	}
	if err := cmp.Or(w.failure(), err); err != nil {
		return err
	}
	return w.ledger.judge(final)
}

func (w *linksWorld) finishSite(s *linkSite, final logs) error {
	err := w.await("reading the positions on "+s.name, func() error { return w.checkPositions(s, final.ends()) })
	if err == nil {
		err = w.compareEveryReplica(s, final)
	}
	if err != nil || !s.backedUp {
		return err
	}
	if err := s.awaitPoint(); err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	_, err = s.verifyRetained(time.Now())
	return err
}
