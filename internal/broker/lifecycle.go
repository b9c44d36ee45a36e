package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// lifecycle makes this node a broker and keeps it one: it registers, waits until it is
// unfenced, and says from then on that it is there (Java: BrokerLifecycleManager).
type lifecycle struct {
	to         decider
	node       ids.NodeID
	every      time.Duration            // broker.heartbeat.interval.ms
	session    time.Duration            // broker.session.timeout.ms of this node
	offset     func() ids.Offset        // how far this node's metadata is
	position   func() metadata.Position // likewise, in a way that survives a rollback
	rolledBack error                    // for lost, if the controller lacks that position
	atWork     func() bool              // this node's metadata has this process unfenced
	// controller returns the active controller, NoNode where none is known.
	controller func() ids.NodeID
	now        func() time.Time // Deps.LeaseClock
	// known returns once this node knows everything that was decided before it was called.
	known  func(context.Context) error
	dirs   func() (offline, full []ids.DirectoryID)
	news   <-chan struct{} // has a token when a heartbeat is due at once
	usage  usageReporter
	aside  func() int                       // how many replicas are set aside
	stamps func() map[ids.DirectoryID]int64 // see custody.StampsField
	silent func() bool                      // no heartbeat is to be sent now
	lost   func(error)                      // told why the node is no broker any more; must not block
	logger *slog.Logger

	lostCopies func() *[]custody.LostCopies // of retained topics; may return nil

	epoch        int64                     // set by register
	told         atomic.Int64              // session of the controller that took the latest heartbeat, in ns; 0 where it does not say
	taken        atomic.Pointer[time.Time] // see counts; nil before the first
	learnt       chan struct{}             // closed when the latest learn is over, nil before the first; of who sends heartbeats
	again        chan struct{}             // has a token when a heartbeat did not count that the next controller has not heard of; set by start
	contradicted time.Time                 // since when heartbeats are refused for their position; of who sends them
	beats        sync.WaitGroup
	cancel       context.CancelFunc // ends beats
}

// register registers this process, fenced. The process before it may count as being at work for a while: one that
// still does after two sessions, the controller's or this node's, is another node with the same id.
func (l *lifecycle) register(ctx context.Context, req *kmsg.BrokerRegistrationRequest) error {
	var refused time.Time // for the first time by the controller of now
	for {
		resp := l.to.Do(ctx, controller.Caller{Broker: l.node}, req).(*kmsg.BrokerRegistrationResponse)
		err := controller.RegistrationError(resp)
		session := l.session
		if refusal := (*controller.Refusal)(nil); errors.As(err, &refusal) {
			session = max(session, refusal.Session)
		}
		if errors.Is(err, kerr.DuplicateBrokerRegistration) && refused.IsZero() {
			refused = time.Now()
		}
		switch {
		case err == nil:
			l.epoch = resp.BrokerEpoch
			return nil
		case errors.Is(err, kerr.RequestTimedOut):
			l.logger.Warn("no controller has accepted the registration yet; retrying", "err", err)
			refused = time.Time{} // the next controller begins a new session for everybody
		case errors.Is(err, controller.ErrRolledBack):
			return l.rolledBack
		case !errors.Is(err, kerr.DuplicateBrokerRegistration) || time.Since(refused) > 2*session:
			return fmt.Errorf("broker %d cannot register: %w", l.node, err)
		}
		select {
		case <-time.After(l.every):
		case <-ctx.Done():
			return fmt.Errorf("broker %d has not registered: %w", l.node, context.Cause(ctx))
		}
	}
}

// start returns once the broker is unfenced, and keeps it so until stop.
func (l *lifecycle) start(ctx context.Context) error {
	beating, cancel := context.WithCancel(context.Background())
	l.cancel, l.again = cancel, make(chan struct{}, 1)
	begun := context.AfterFunc(ctx, cancel)
	err := l.begin(beating)
	if !begun() && err == nil {
		err = fmt.Errorf("broker %d is not unfenced: %w", l.node, context.Cause(ctx))
	}
	if err != nil {
		l.stop()
		return err
	}
	l.beats.Go(func() { l.run(beating) })
	return nil
}

// begin returns once the broker is unfenced, or ctx ends. Answers that say so may all come too late while the metadata log is slow;
// this node's own metadata says it too.
func (l *lifecycle) begin(ctx context.Context) error {
	wait := time.NewTicker(l.every)
	defer wait.Stop()
	for {
		resp := l.beat(ctx)
		if err := l.fatal(resp); err != nil {
			return err
		}
		if resp.ErrorCode == 0 && !resp.IsFenced || l.atWork() {
			break
		}
		select {
		case <-wait.C:
		case <-ctx.Done():
			return nil
		}
	}
	if l.learnt != nil { // or the first clients would be refused what is answered from memory
		select {
		case <-l.learnt:
		case <-time.After(l.pause()):
		case <-ctx.Done():
		}
	}
	return nil
}

// stop ends the heartbeats.
func (l *lifecycle) stop() {
	l.cancel()
	l.beats.Wait()
}

func (l *lifecycle) run(ctx context.Context) {
	pause := l.pause()
	tick := time.NewTicker(pause)
	defer tick.Stop()
	failing := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-l.news:
		case <-l.again:
		}
		if l.silent() {
			continue
		}
		resp := l.beat(ctx)
		if err := l.fatal(resp); err != nil {
			l.lost(err)
			return
		}
		err := kerr.ErrorForCode(resp.ErrorCode)
		switch {
		case err != nil && ctx.Err() == nil && !failing:
			l.logger.Warn("heartbeat failed; retrying", "err", err)
		case err == nil && failing:
			l.logger.Info("heartbeats succeed again")
		}
		failing = err != nil
		if now := l.pause(); now != pause {
			pause = now
			tick.Reset(pause)
		}
	}
}

// lease returns how long the broker counts on a heartbeat: not longer than the controller, which fences it, does.
func (l *lifecycle) lease() time.Duration {
	if told := time.Duration(l.told.Load()); told > 0 {
		return min(l.session, told)
	}
	return l.session
}

// pause returns what is between two heartbeats. Into the session of a controller that is shorter than this node's fit six, as by default.
func (l *lifecycle) pause() time.Duration {
	if lease := l.lease(); lease < l.session {
		return min(l.every, lease/6)
	}
	return l.every
}

// beat says once that the broker is there and wants to be unfenced.
func (l *lifecycle) beat(ctx context.Context) *kmsg.BrokerHeartbeatResponse {
	return l.say(ctx, false)
}

func (l *lifecycle) say(ctx context.Context, wantShutDown bool) *kmsg.BrokerHeartbeatResponse {
	answered, cancel := context.WithTimeout(ctx, 2*l.pause())
	defer cancel()
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.Version, req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = 1, int32(l.node), l.epoch, int64(l.offset())
	req.WantShutdown = wantShutDown
	offline, full := l.dirs()
	for _, dir := range offline {
		req.OfflineLogDirs = append(req.OfflineLogDirs, dir)
	}
	controller.SetFullLogDirs(req, full)
	custody.PositionField.Set(&req.UnknownTags, l.position())
	if count := l.aside(); count > 0 {
		wire.AsideCountField.Set(&req.UnknownTags, count)
	}
	if stamps := l.stamps(); len(stamps) > 0 {
		custody.StampsField.Set(&req.UnknownTags, stamps)
	}
	if lost := l.lostCopies(); lost != nil && len(*lost) > 0 {
		custody.LostCopiesField.Set(&req.UnknownTags, *lost)
	}
	l.usage.attach(req)
	sent, to := l.now(), l.controller()
	resp := l.to.Do(answered, controller.Caller{Broker: l.node}, req).(*kmsg.BrokerHeartbeatResponse)
	l.usage.answered(resp)
	if resp.ErrorCode == 0 {
		l.told.Store(int64(controller.SessionTimeout(&resp.UnknownTags)))
	}
	// A read of the quorum costs more than the heartbeat: a third of the session has to be over.
	last := l.taken.Load()
	if resp.ErrorCode == 0 && !resp.IsFenced && (last == nil || sent.Sub(*last) >= l.lease()/3) {
		l.learn(ctx, sent, to)
	}
	return resp
}

// learn has a heartbeat that was taken count once this node knows everything that was decided. Where the disks of the quorum are slow that takes
// longer than a heartbeat may, and goes on beside the next ones, one at a time. Where another controller is known by then, the one that took the
// heartbeat may have been succeeded before it did, and the other one has not heard of it: it does with the next one, at once.
func (l *lifecycle) learn(ctx context.Context, sent time.Time, by ids.NodeID) {
	if l.learnt != nil {
		select {
		case <-l.learnt:
		default:
			return
		}
	}
	learnt := make(chan struct{})
	l.learnt = learnt
	l.beats.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, l.lease()-l.now().Sub(sent))
		defer cancel()
		known := l.known(ctx) == nil
		same := by != ids.NoNode && l.controller() == by
		if known && same {
			l.taken.Store(&sent)
		}
		close(learnt)
		if known && !same {
			select {
			case l.again <- struct{}{}:
			default:
			}
		}
	})
}

// counts tells whether the broker's session lasts: it began when the latest heartbeat was sent that a controller took and after which this node
// learnt everything that was decided. What the broker led then it leads until a session has passed: no controller fences it for its silence before.
// Without the second a broker that comes back from an isolation would count while it does not know yet who has succeeded it, and a controller that
// is isolated would take its own heartbeats. It has to be asked for what is answered from memory; what is written waits for other replicas.
func (l *lifecycle) counts() bool {
	sent := l.taken.Load()
	return sent != nil && l.now().Sub(*sent) < l.lease()
}

const (
	// handOverMax bounds a controlled shutdown: what nobody has taken over by then is without a leader for a while.
	handOverMax = 5 * time.Second
	// handOverPause is between two questions whether all is taken over.
	handOverPause = 20 * time.Millisecond
	// electedMax is how long an election is waited for, twice its time. Where the whole cluster stops there is none.
	electedMax = time.Second
)

// handOver returns once others lead what this broker has led, as far as there are any (Kafka: controlled shutdown).
func (l *lifecycle) handOver(ctx context.Context) {
	ctx, cancel := l.whileDecided(ctx)
	defer cancel()
	for {
		resp := l.say(ctx, true)
		if resp.ShouldShutdown {
			return
		}
		err := gone(l.node, resp.ErrorCode)
		if err == nil {
			select {
			case <-time.After(handOverPause):
				continue
			case <-ctx.Done():
				err = context.Cause(ctx)
			}
		}
		l.logger.Warn("controlled shutdown did not complete; stopping before all leaderships have moved", "err", err)
		return
	}
}

// whileDecided returns a context that ends after handOverMax, or once there has been no controller for electedMax.
func (l *lifecycle) whileDecided(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := context.WithTimeoutCause(ctx, handOverMax, fmt.Errorf("timed out after %v", handOverMax))
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		tick := time.NewTicker(handOverPause)
		defer tick.Stop()
		for led := time.Now(); time.Since(led) < electedMax; {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
			if l.controller() != ids.NoNode {
				led = time.Now()
			}
		}
		cancel(errors.New("no controller is elected"))
	}()
	return ctx, func() { cancel(nil); stop() }
}

// fatal returns an error if the response to a heartbeat means that the node cannot go on. A controller that
// lacks this node's metadata may just have been succeeded, so it has to say so for a whole session.
func (l *lifecycle) fatal(resp *kmsg.BrokerHeartbeatResponse) error {
	switch {
	case resp.ErrorCode == 0:
		l.contradicted = time.Time{}
	case resp.ErrorCode != controller.ErrRolledBack.Code:
	case l.contradicted.IsZero():
		l.contradicted = time.Now()
	case time.Since(l.contradicted) >= l.session:
		return l.rolledBack
	}
	return gone(l.node, resp.ErrorCode)
}

// gone returns an error where a heartbeat was refused because the registration is no more.
func gone(node ids.NodeID, code int16) error {
	switch code {
	case kerr.StaleBrokerEpoch.Code:
		return fmt.Errorf("another process has registered as broker %d", node)
	case kerr.BrokerIDNotRegistered.Code:
		return fmt.Errorf("broker %d was unregistered", node)
	}
	return nil
}
