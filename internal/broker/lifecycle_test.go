package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// fakeRegistrar answers heartbeats from a list, the last of it for ever.
type fakeRegistrar struct {
	refusal *controller.Refusal
	after   time.Duration // heartbeats are answered

	mu struct {
		sync.Mutex
		answers []kmsg.BrokerHeartbeatResponse
		beats   []kmsg.BrokerHeartbeatRequest
		at      []time.Time
	}
}

func (f *fakeRegistrar) Do(ctx context.Context, _ controller.Caller, req kmsg.Request) kmsg.Response {
	if req, ok := req.(*kmsg.BrokerRegistrationRequest); ok {
		return f.BrokerRegistration(ctx, req)
	}
	return f.BrokerHeartbeat(ctx, req.(*kmsg.BrokerHeartbeatRequest))
}

func (f *fakeRegistrar) BrokerRegistration(_ context.Context, req *kmsg.BrokerRegistrationRequest) *kmsg.BrokerRegistrationResponse {
	if f.refusal != nil {
		return controller.BrokerRegistrationRefused(req, f.refusal)
	}
	return &kmsg.BrokerRegistrationResponse{BrokerEpoch: 42}
}

func (f *fakeRegistrar) BrokerHeartbeat(_ context.Context, req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	time.Sleep(f.after)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.beats, f.mu.at = append(f.mu.beats, *req), append(f.mu.at, time.Now())
	answer := f.mu.answers[0]
	if len(f.mu.answers) > 1 {
		f.mu.answers = f.mu.answers[1:]
	}
	return &answer
}

func newTestLifecycle(f *fakeRegistrar, lost chan error) *lifecycle {
	return &lifecycle{
		to: f, node: 3, every: 500 * time.Millisecond, offset: func() ids.Offset { return 50 },
		position:   func() metadata.Position { return metadata.Position{} },
		atWork:     func() bool { return false },
		controller: func() ids.NodeID { return 1 },
		known:      func(context.Context) error { return nil },
		now:        time.Now,
		dirs:       func() (offline, full []ids.DirectoryID) { return nil, nil },
		lostCopies: func() *[]custody.LostCopies { return nil },
		stamps:     func() map[ids.DirectoryID]int64 { return nil },
		aside:      func() int { return 0 },
		silent:     func() bool { return false },
		lost:       func(err error) { lost <- err }, logger: slog.New(slog.DiscardHandler),
	}
}

func TestLifecycle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, lost := &fakeRegistrar{}, make(chan error, 1)
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{ErrorCode: kerr.NotController.Code}, {IsFenced: true}, {}, {},
			{ErrorCode: kerr.RequestTimedOut.Code}, {}, {ErrorCode: kerr.StaleBrokerEpoch.Code}}
		l := newTestLifecycle(f, lost)
		if err := l.register(t.Context(), kmsg.NewPtrBrokerRegistrationRequest()); err != nil {
			t.Fatal(err)
		}
		begin := time.Now()
		if err := l.start(t.Context()); err != nil || time.Since(begin) != 2*l.every {
			t.Fatalf("unfenced after %v, %v", time.Since(begin), err)
		}
		select {
		case err := <-lost:
			if !strings.Contains(err.Error(), "another process has registered as broker 3") {
				t.Error(err)
			}
		case <-time.After(time.Minute):
			t.Error("not told that another process has registered")
		}
		l.stop()
		if len(f.mu.beats) != 7 || f.mu.at[6].Sub(begin) != 6*l.every {
			t.Fatalf("%d heartbeats at %v", len(f.mu.beats), f.mu.at)
		}
		for _, b := range f.mu.beats {
			if b.BrokerID != 3 || b.BrokerEpoch != 42 || b.CurrentMetadataOffset != 50 || b.WantFence || b.WantShutdown {
				t.Fatalf("%+v", b)
			}
		}
	})
}

// A broker that is unfenced serves, though no heartbeat is answered in time: it leads by then.
func TestLifecycleBeginsByItsOwnMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRegistrar{}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{ErrorCode: kerr.RequestTimedOut.Code}}
		l := newTestLifecycle(f, nil)
		unfenced := time.Now().Add(4 * l.every)
		l.atWork = func() bool { return !time.Now().Before(unfenced) }
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := l.start(ctx); err != nil || !time.Now().Equal(unfenced) {
			t.Fatalf("begins %v after it was unfenced: %v", time.Since(unfenced), err)
		}
		l.stop()
	})
}

// A broker counts for a session after it has sent what the controller took, however late the answer came.
func TestLifecycleCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, lost := &fakeRegistrar{}, make(chan error, 1)
		timedOut := kmsg.BrokerHeartbeatResponse{ErrorCode: kerr.RequestTimedOut.Code}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{IsFenced: true}, {}, {}, timedOut}
		l := newTestLifecycle(f, lost)
		l.session = 3 * time.Second
		l.beat(t.Context())
		if l.counts() {
			t.Error("counts before it is unfenced")
		}
		f.after = time.Second
		l.beat(t.Context())
		time.Sleep(2*time.Second - time.Nanosecond)
		if !l.counts() {
			t.Error("does not count though its session lasts")
		}
		time.Sleep(time.Nanosecond)
		if l.counts() {
			t.Error("counts a session after the heartbeat was sent")
		}
		f.after = 0
		l.beat(t.Context())
		time.Sleep(l.session / 2)
		l.beat(t.Context())
		time.Sleep(l.session / 2)
		if l.counts() {
			t.Error("a heartbeat that was not taken counts")
		}
	})
}

// The controller goes on counting while the machine of a broker is suspended.
func TestLifecycleCountsWhileSuspended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRegistrar{}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{}}
		l := newTestLifecycle(f, nil)
		l.session = 3 * time.Second
		suspended := time.Hour
		l.now = func() time.Time { return time.Now().Add(suspended) }
		l.beat(t.Context())
		synctest.Wait()
		if !l.counts() {
			t.Error("does not count though its session lasts")
		}
		if suspended += l.session; l.counts() {
			t.Error("counts after the machine was suspended for a session")
		}
	})
}

// A broker does not count before it knows what was decided while its heartbeats were not taken.
func TestLifecycleCountsOnceItKnows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, lost := &fakeRegistrar{}, make(chan error, 1)
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{}}
		l := newTestLifecycle(f, lost)
		l.session = 3 * time.Second
		behind := errors.New("the quorum is not reached")
		l.known = func(context.Context) error { return behind }
		l.beat(t.Context())
		synctest.Wait()
		if l.counts() {
			t.Error("counts though others may lead what it leads")
		}
		behind = nil
		by := ids.NoNode
		l.controller = func() ids.NodeID { return by }
		l.beat(t.Context())
		synctest.Wait()
		if l.counts() {
			t.Error("counts on a controller that nobody knows")
		}
		by = 1
		l.known = func(context.Context) error { by = 2; return nil }
		l.beat(t.Context())
		synctest.Wait()
		if l.counts() {
			t.Error("counts on a controller that another one has succeeded")
		}
		l.beat(t.Context())
		synctest.Wait()
		if !l.counts() {
			t.Error("does not count though it knows what was decided")
		}
	})
}

// A broker counts, and sends its heartbeats, while the quorum takes longer to tell what was decided than a heartbeat may.
func TestLifecycleCountsWhileTheQuorumIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRegistrar{}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{}}
		l := newTestLifecycle(f, nil)
		l.session = 3 * time.Second
		l.known = func(ctx context.Context) error {
			select {
			case <-time.After(1200 * time.Millisecond):
			case <-ctx.Done():
			}
			return ctx.Err()
		}
		if err := l.start(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(l.session)
		const looks = 600
		refused := 0
		for range looks {
			time.Sleep(l.every / 5)
			if !l.counts() {
				refused++
			}
		}
		l.stop()
		if n := len(f.mu.beats); refused > 0 || n < looks/5 {
			t.Errorf("does not count in %d of %d looks; %d heartbeats", refused, looks, n)
		}
	})
}

// A broker whose controller has a shorter session begins in time for its next heartbeat, however long the read behind the first one takes.
func TestLifecycleBeginsWithinTheControllersSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var answer kmsg.BrokerHeartbeatResponse
		answer.UnknownTags.Set(10_002, binary.BigEndian.AppendUint64(nil, 3000)) // see controller.SessionTimeout
		f := &fakeRegistrar{}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{answer}
		l := newTestLifecycle(f, nil)
		l.every, l.session = 2*time.Second, 9*time.Second
		l.known = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		began := time.Now()
		if err := l.start(t.Context()); err != nil || time.Since(began) != 500*time.Millisecond {
			t.Errorf("begins after %v: %v", time.Since(began), err)
		}
		l.stop()
	})
}

// The read behind the heartbeat that unfences a broker has an interval before clients come, however long that heartbeat took, and goes on afterwards.
func TestLifecycleBeginsToCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeRegistrar{after: 700 * time.Millisecond}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{}}
		l := newTestLifecycle(f, nil)
		l.session = 3 * time.Second
		l.known = func(ctx context.Context) error {
			select {
			case <-time.After(700 * time.Millisecond):
			case <-ctx.Done():
			}
			return ctx.Err()
		}
		began := time.Now()
		if err := l.start(t.Context()); err != nil || time.Since(began) != f.after+l.every {
			t.Errorf("begins after %v: %v", time.Since(began), err)
		}
		time.Sleep(l.every / 2)
		if !l.counts() {
			t.Error("does not count though it knows what was decided")
		}
		l.stop()
	})
}

// A heartbeat that was on its way while another controller was elected does not count, and the next one does not wait for its time.
func TestLifecycleTellsTheNextControllerAtOnce(t *testing.T) {
	for _, first := range []ids.NodeID{1, ids.NoNode} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeRegistrar{}
			f.mu.answers = []kmsg.BrokerHeartbeatResponse{{}}
			l := newTestLifecycle(f, nil)
			l.session = 3 * time.Second
			var by atomic.Int32
			by.Store(int32(first))
			l.controller = func() ids.NodeID { return ids.NodeID(by.Load()) }
			l.known = func(context.Context) error { by.Store(2); return nil }
			if err := l.start(t.Context()); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if !l.counts() {
				t.Errorf("does not count on controller 2, which came after %d", first)
			}
			l.stop()
			if n := len(f.mu.beats); n != 2 {
				t.Errorf("%d heartbeats", n)
			}
		})
	}
}

// A broker that is cut off says so once, not with every heartbeat, and once that it is over.
func TestHeartbeatsThatFailAreToldOfOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, lost := &fakeRegistrar{}, make(chan error, 1)
		timedOut := kmsg.BrokerHeartbeatResponse{ErrorCode: kerr.RequestTimedOut.Code}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{}, timedOut, timedOut, timedOut, {}, timedOut, {}, {}, {ErrorCode: kerr.StaleBrokerEpoch.Code}}
		l := newTestLifecycle(f, lost)
		var logged strings.Builder
		l.logger = slog.New(slog.NewTextHandler(&logged, nil))
		if err := l.start(t.Context()); err != nil {
			t.Fatal(err)
		}
		<-lost
		l.stop()
		if not, again := strings.Count(logged.String(), "heartbeat failed"), strings.Count(logged.String(), "heartbeats succeed again"); not != 2 || again != 2 {
			t.Errorf("told %d times that they are not taken, %d times that they are again:\n%s", not, again, logged.String())
		}
	})
}

// Who is refused is told why, and one that nobody unfences ends with its context.
func TestLifecycleThatDoesNotBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusal := &controller.Refusal{Code: kerr.DuplicateBrokerRegistration, Message: "another one is at work"}
		l := newTestLifecycle(&fakeRegistrar{refusal: refusal}, nil)
		err := l.register(t.Context(), kmsg.NewPtrBrokerRegistrationRequest())
		if !errors.Is(err, kerr.DuplicateBrokerRegistration) || !strings.Contains(err.Error(), "another one is at work") {
			t.Error(err)
		}
		f := &fakeRegistrar{}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{IsFenced: true}}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if err := newTestLifecycle(f, nil).start(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		f.mu.answers = []kmsg.BrokerHeartbeatResponse{{ErrorCode: kerr.BrokerIDNotRegistered.Code}}
		if err := newTestLifecycle(f, nil).start(t.Context()); err == nil || !strings.Contains(err.Error(), "unregistered") {
			t.Error(err)
		}
	})
}

// A broker that stops goes on asking while another controller is elected, but not where nobody can be, or nobody knows it any more.
func TestHandOver(t *testing.T) {
	timedOut, leads := kmsg.BrokerHeartbeatResponse{ErrorCode: kerr.RequestTimedOut.Code}, kmsg.BrokerHeartbeatResponse{}
	for _, c := range []struct {
		what       string
		controller ids.NodeID
		answers    []kmsg.BrokerHeartbeatResponse
		takes      time.Duration
		warning    string
	}{
		{"another controller", 1, []kmsg.BrokerHeartbeatResponse{timedOut, timedOut, leads, {ShouldShutdown: true}}, 3 * handOverPause, ""},
		{"no answer", 1, []kmsg.BrokerHeartbeatResponse{timedOut}, handOverMax, "timed out after 5s"},
		{"no controller", ids.NoNode, []kmsg.BrokerHeartbeatResponse{timedOut}, electedMax, "no controller is elected"},
		{"another process", 1, []kmsg.BrokerHeartbeatResponse{{ErrorCode: kerr.StaleBrokerEpoch.Code}}, 0, "another process has registered"},
		{"unregistered", 1, []kmsg.BrokerHeartbeatResponse{{ErrorCode: kerr.BrokerIDNotRegistered.Code}}, 0, "was unregistered"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fakeRegistrar{}
			f.mu.answers = c.answers
			l := newTestLifecycle(f, nil)
			l.controller = func() ids.NodeID { return c.controller }
			var logged strings.Builder
			l.logger = slog.New(slog.NewTextHandler(&logged, nil))
			begin := time.Now()
			l.handOver(t.Context())
			if took := time.Since(begin); took != c.takes || !strings.Contains(logged.String(), c.warning) || (c.warning == "") != (logged.Len() == 0) {
				t.Errorf("%s: over after %v, want %v: %s", c.what, took, c.takes, logged.String())
			}
		})
	}
}

// deciding is a controller without a quorum, which hears nothing while it is cut off.
type deciding struct {
	mu   sync.Mutex
	core *controller.Core
	cut  bool
}

func newDeciding(session time.Duration) *deciding {
	d := &deciding{core: controller.NewCore(controller.CoreConfig{SessionTimeout: session}, nil, nil)}
	d.core.Lead(time.Now())
	d.accept(d.core.Bootstrap("cluster", nil))
	return d
}

func (d *deciding) accept(recs []metadata.Record) {
	if err := d.core.Accept(recs, d.core.Pending().Offset+1, 1); err != nil {
		panic(err)
	}
	d.core.Commit(d.core.Pending(), true)
}

func (d *deciding) Do(ctx context.Context, _ controller.Caller, req kmsg.Request) kmsg.Response {
	if req, ok := req.(*kmsg.BrokerRegistrationRequest); ok {
		return d.BrokerRegistration(ctx, req)
	}
	return d.BrokerHeartbeat(ctx, req.(*kmsg.BrokerHeartbeatRequest))
}

func (d *deciding) BrokerRegistration(_ context.Context, req *kmsg.BrokerRegistrationRequest) *kmsg.BrokerRegistrationResponse {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.core.Look(time.Now())
	recs, refusal := d.core.BrokerRegistration(req, time.Now())
	if refusal != nil {
		return controller.BrokerRegistrationRefused(req, refusal)
	}
	d.accept(recs)
	b, _ := d.core.Pending().Broker(ids.NodeID(req.BrokerID))
	return &kmsg.BrokerRegistrationResponse{BrokerEpoch: b.Epoch}
}

func (d *deciding) BrokerHeartbeat(ctx context.Context, req *kmsg.BrokerHeartbeatRequest) *kmsg.BrokerHeartbeatResponse {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cut {
		d.mu.Unlock()
		<-ctx.Done()
		d.mu.Lock()
		return &kmsg.BrokerHeartbeatResponse{ErrorCode: kerr.RequestTimedOut.Code}
	}
	resp, recs := d.core.BrokerHeartbeat(req, time.Now())
	d.accept(recs)
	got := kmsg.NewPtrBrokerHeartbeatResponse()
	got.Version, resp.Version = 1, 1
	if err := got.ReadFrom(resp.AppendTo(nil)); err != nil { // as another node gets it
		panic(err)
	}
	return got
}

func (d *deciding) cutOff(cut bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cut = cut
}

// registrationOf is what a process says that has one disk.
func registrationOf(node ids.NodeID, disk byte) *kmsg.BrokerRegistrationRequest {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID, req.IncarnationID, req.LogDirs = int32(node), [16]byte{disk}, [][16]byte{{7, disk}}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	return req
}

// fences tells whether a broker is fenced now for its silence.
func (d *deciding) fences() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.core.Look(time.Now())
	recs := d.core.Expire(time.Now()).Records
	d.accept(recs)
	return len(recs) > 0
}

// A process that comes back with another disk while the one before it counts as being at work waits for the session that the controller gives that one.
func TestRegistrationWaitsForTheControllersSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeciding(9 * time.Second)
		for disk := byte(1); disk <= 2; disk++ {
			l := newTestLifecycle(nil, nil)
			l.to, l.session = d, 3*time.Second
			if err := l.register(t.Context(), registrationOf(l.node, disk)); err != nil {
				t.Fatal(err)
			}
			if disk == 1 {
				l.beat(t.Context())
			}
		}
	})
}

// A broker whose own session is longer than that of the controller, which fences it, is fenced for no single heartbeat that is lost, and counts
// no longer than until it is fenced.
func TestTheSessionOfTheControllerCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDeciding(3 * time.Second)
		l := newTestLifecycle(nil, nil)
		l.to, l.every, l.session = d, 2*time.Second, 9*time.Second
		if err := errors.Join(l.register(t.Context(), registrationOf(l.node, 1)), l.start(t.Context())); err != nil {
			t.Fatal(err)
		}
		defer l.stop()
		fencedWithin := func(long time.Duration) bool {
			for began := time.Now(); time.Since(began) < long; time.Sleep(70 * time.Millisecond) {
				if d.fences() {
					return true
				}
			}
			return false
		}
		fenced := fencedWithin(3500 * time.Millisecond)
		d.cutOff(true) // for as long as it takes to lose a heartbeat
		fenced = fenced || fencedWithin(700*time.Millisecond)
		d.cutOff(false)
		if fenced || fencedWithin(5*time.Second) {
			t.Fatal("fenced for one heartbeat that was lost")
		}
		d.cutOff(true)
		if !fencedWithin(10 * time.Second) {
			t.Error("never fenced")
		}
		if l.counts() {
			t.Error("it counts though it is fenced, and others may lead what it has led")
		}
	})
}
