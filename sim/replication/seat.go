package replication

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// seat is a node that may be the active controller. It does around controller.Core what controller.Controller does: requests that
// come together share an entry, entries are in flight, and an answer waits until everything is committed that it was decided on. Heartbeats are
// taken however much is in flight, and wait for what changes their broker alone.
type seat struct {
	world    *world
	node     ids.NodeID // in the network
	core     *controller.Core
	epoch    ids.LeaderEpoch // in which it leads, as far as it knows; NoLeaderEpoch
	image    *metadata.Image // that the core has as committed
	since    int             // it leads
	queue    []*operation    // to be decided
	serving  bool            // serve is planned
	inFlight []*proposal     // in order
	lastAt   int             // when the last of them will be committed

	shifted bool // something else was committed before what is in flight: epochs that were guessed are wrong

	stillUntil int                // its process stands still until then, and hears nothing
	still      int                // how long it has, since ever
	heard      map[ids.NodeID]int // when each broker was last heard, on the clock of awake
}

const inFlightMax = 8 // as in package controller

// operation is a request to a seat.
type operation struct {
	decide  func(*controller.Core) []metadata.Record
	answer  func(*metadata.Image) // with what is committed then; nil where the seat does not lead, or not any more
	unclean bool                  // it may ask for what loses records

	heartbeatOf *ids.NodeID // the broker, nil where it is no heartbeat
}

// proposal is an entry on its way.
type proposal struct {
	envelope metadata.EnvelopeBuilder
	data     []byte
	decided  []decision
	waiting  []func(*metadata.Image)
}

// decision is what one request, or none, has changed.
type decision struct {
	records []metadata.Record
	unclean bool // by request
}

func newSeat(w *world, node ids.NodeID) *seat {
	s := &seat{world: w, node: node, epoch: ids.NoLeaderEpoch}
	s.core = controller.NewCore(w.coreConfig, w.schema, func() ids.UUID { return topic })
	return s
}

// lead begins an epoch.
func (s *seat) lead(epoch ids.LeaderEpoch) {
	s.lose()
	s.epoch, s.since = epoch, s.world.now
	s.image = s.world.quorum.image()
	s.core.Reset(s.image)
	s.core.Lead(s.world.clock())
	s.heard = map[ids.NodeID]int{}
	for _, h := range s.world.hosts {
		s.heard[h.node] = s.awake()
	}
	p := &proposal{}
	s.accept(p, s.core.Bootstrap(clusterID, nil), false)
	s.propose(p)
	s.lookLater()
}

// lose ends it: what is in flight is dropped, and nobody is told what became of it.
func (s *seat) lose() {
	if s.epoch == ids.NoLeaderEpoch {
		return
	}
	inFlight, queue := s.inFlight, s.queue
	s.epoch, s.inFlight, s.queue, s.lastAt, s.shifted = ids.NoLeaderEpoch, nil, nil, 0, false
	s.core.Reset(s.image)
	for _, p := range inFlight {
		p.answer(nil)
	}
	for _, o := range queue {
		o.answer(nil)
	}
}

// awake is a clock that does not go on while the process stands still.
func (s *seat) awake() int { return s.world.now - s.still }

// whenAwake has something that has come to the seat taken once its process goes on.
func (s *seat) whenAwake(take func()) {
	if after := s.stillUntil - s.world.now; after > 0 {
		s.world.at(after, take)
		return
	}
	take()
}

// request has an operation decided and answered, some time later.
func (s *seat) request(o *operation) { s.whenAwake(func() { s.take(o) }) }

func (s *seat) take(o *operation) {
	if s.epoch == ids.NoLeaderEpoch {
		o.answer(nil)
		return
	}
	if o.heartbeatOf != nil {
		s.world.at(s.world.rng.IntN(3), func() { s.decide(o) })
		return
	}
	s.queue = append(s.queue, o)
	s.serveLater()
}

func (s *seat) serveLater() {
	if !s.serving && len(s.queue) > 0 && s.mayServe() {
		s.serving = true
		s.world.at(s.world.rng.IntN(3), s.serve)
	}
}

func (s *seat) mayServe() bool { return len(s.inFlight) < inFlightMax }

func (s *seat) serve() {
	s.serving = false
	if !s.mayServe() {
		return // the next commit comes back here
	}
	queue := s.queue
	s.queue = nil
	s.decide(queue...)
}

func (s *seat) decide(operations ...*operation) {
	p := &proposal{}
	for _, o := range operations {
		if s.epoch == ids.NoLeaderEpoch {
			o.answer(nil)
			continue
		}
		s.accept(p, o.decide(s.core), o.unclean)
		s.await(o, p)
	}
	s.propose(p)
}

// await has o answered once the last entry is committed that it depends on, which may be p, the one that is being filled.
func (s *seat) await(o *operation, p *proposal) {
	for _, p := range slices.Backward(append(slices.Clone(s.inFlight), p)) {
		if o.heartbeatOf == nil && len(p.decided) > 0 || o.heartbeatOf != nil && p.changes(*o.heartbeatOf) {
			p.waiting = append(p.waiting, o.answer)
			return
		}
	}
	o.answer(s.image)
}

func (p *proposal) changes(broker ids.NodeID) bool {
	return slices.ContainsFunc(p.decided, func(d decision) bool {
		return slices.ContainsFunc(d.records, func(rec metadata.Record) bool {
			id, ok := controller.BrokerOf(rec)
			return ok && id == broker
		})
	})
}

func (s *seat) accept(p *proposal, recs []metadata.Record, unclean bool) bool {
	if len(recs) == 0 {
		return false
	}
	if err := s.core.Accept(recs, s.image.Offset+ids.Offset(len(s.inFlight))+1, s.epoch); err != nil {
		s.world.judge.fail("the controller decides what cannot be: %w", err)
		return false
	}
	p.envelope.Add(recs)
	p.decided = append(p.decided, decision{recs, unclean})
	return true
}

func (s *seat) propose(p *proposal) {
	if p.envelope.Count() == 0 {
		return
	}
	w := s.world
	p.data = p.envelope.AppendTo(nil)
	s.inFlight = append(s.inFlight, p)
	s.lastAt = max(s.lastAt, w.now) + 1 + w.rng.IntN(w.commitMax)
	epoch := s.epoch
	w.at(s.lastAt-w.now, func() { s.commit(epoch) })
}

// commit makes the first entry in flight part of the log, unless another leader has come.
func (s *seat) commit(epoch ids.LeaderEpoch) {
	q := s.world.quorum
	if q.epoch != epoch {
		return
	}
	if s.world.rng.IntN(16) == 0 { // one of the quorum's own comes before it
		s.image = q.append(epoch, nil)
		s.core.Commit(s.image, false)
		s.shifted = true
	}
	p := s.inFlight[0]
	s.inFlight = s.inFlight[1:]
	s.image = q.append(epoch, p)
	last := len(s.inFlight) == 0
	if last && !s.shifted {
		s.world.judge.caughtUp(s)
	}
	s.shifted = s.shifted && !last
	s.core.Commit(s.image, last)
	p.answer(s.image)
	s.serveLater()
}

func (p *proposal) answer(img *metadata.Image) {
	for _, answer := range p.waiting {
		answer(img)
	}
}

// looksPerSession is how often a seat looks for silent brokers in a session time, as in package controller.
const looksPerSession = 10

func (s *seat) lookLater() {
	epoch, after := s.epoch, sessionTimeout/looksPerSession
	if s.world.faults && s.world.rng.IntN(50) == 0 {
		still := sessionTimeout/2 + 1 + s.world.rng.IntN(2*sessionTimeout)
		s.stillUntil = s.world.now + still
		s.still += still
		after += still
	}
	s.world.at(after, func() {
		if s.epoch == epoch {
			s.look()
			s.lookLater()
		}
	})
}

// look decides what nobody asks for.
func (s *seat) look() {
	now := s.world.clock()
	p := &proposal{}
	s.expire(p)
	if s.mayServe() {
		s.accept(p, s.core.Review(now).Records, false)
		s.accept(p, s.core.Demote().Records, false)
		s.world.judge.demoted(s.core.Pending())
		s.accept(p, s.core.Balance(now).Records, false)
		s.accept(p, s.core.CompleteMoves().Records, false)
		s.accept(p, s.core.StartMoves().Records, false)
	}
	s.propose(p)
	s.world.judge.looked(s)
}

func (s *seat) expire(p *proposal) {
	now := s.world.clock()
	s.core.Look(now)
	for d := s.core.Expire(now); s.accept(p, d.Records, false); d = s.core.Expire(now) {
		s.world.judge.expired(s, d.Records)
	}
}

// gone is told that the connection of a broker has ended for good.
func (s *seat) gone(node ids.NodeID, epoch int64) {
	s.whenAwake(func() {
		if s.epoch == ids.NoLeaderEpoch {
			return
		}
		s.core.Gone(node, epoch, s.world.clock())
		p := &proposal{}
		s.expire(p)
		s.propose(p)
	})
}

// notController is what a seat says that does not lead.
var notController = &controller.Refusal{Code: kerr.NotController, Message: "another node decides"}
