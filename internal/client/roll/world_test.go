package roll

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

const (
	downFor     = 4 * time.Second
	behindFor   = 7 * time.Second
	handoverFor = time.Second
)

// world is a cluster of four nodes in virtual time. It fails the test if a command starts when it must not.
type world struct {
	t *testing.T

	mu         sync.Mutex
	nodes      map[int32]*fakeNode
	controller int32
	old        bool // its release has no process ids and no maintenance mode
	risky      time.Time
	downtime   bool
	commands   []int32
	killed     int
	stored     []byte
	holder     *runner
	afterSave  func(*State)
}

type fakeNode struct {
	cutOff   bool // from its followers
	restarts int
	offline  []admin.TopicPartition
	upAt     time.Time
	heldAt   time.Time // zero unless a roll holds it
}

func (n *fakeNode) inSync() bool { return time.Since(n.upAt) >= behindFor }

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		test(&world{t: t, controller: 2, nodes: map[int32]*fakeNode{1: {}, 2: {}, 3: {}, 4: {}}})
		time.Sleep(24 * time.Hour) // for the commands that were left running
	})
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) restart(id int32) error {
	w.locked(func() {
		w.nodes[id].restarts++
		w.nodes[id].upAt = time.Now().Add(downFor)
	})
	return nil
}

// restartLater is a command that returns early.
func (w *world) restartLater(id int32) error {
	time.AfterFunc(40*time.Second, func() { _ = w.restart(id) })
	return nil
}

// expect checks the commands so far, and that no node is left in maintenance mode in silence.
func (w *world) expect(err error, text string, commands ...int32) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) || !slices.Equal(w.commands, commands) {
		w.t.Errorf("commands for %v, and %v; want %v, and %q", w.commands, err, commands, text)
	}
	for id, n := range w.nodes {
		told := strings.Contains(fmt.Sprint(err), fmt.Sprintf("Node %d stays in maintenance mode", id))
		if held := !n.heldAt.IsZero(); held != told && !strings.Contains(text, "unfinished") {
			w.t.Errorf("node %d is left in maintenance mode: %v, after %v", id, held, err)
		}
	}
}

// runner is one process that runs a roll.
type runner struct {
	w      *world
	do     func(int32) error
	calls  int
	diesAt int // the number of the first call that has no effect; 0 for never
	died   time.Time
	stop   context.CancelFunc
}

func (w *world) run(do func(int32) error, opts Options) error {
	return (&runner{w: w, do: do}).run(opts)
}

func (p *runner) roll(opts Options) *Roll {
	opts.StepTimeout = time.Minute
	opts.Pause = 5 * time.Second
	return &Roll{Options: opts, Cluster: p, Journal: p, Start: p.start, Report: func(Event) {}}
}

func (p *runner) run(opts Options) error {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	p.stop = stop
	return p.roll(opts).Run(ctx)
}

func (p *runner) call(do func() error) (err error) {
	p.w.locked(func() {
		if p.calls++; p.calls == p.diesAt {
			p.died = time.Now()
			p.stop()
		}
		if err = errLockLost; p.died.IsZero() {
			err = do()
		}
	})
	return err
}

func (p *runner) Survey(context.Context) (s *admin.Survey, err error) {
	err = p.call(func() error { s = p.w.survey(); return nil })
	return s, err
}

func (w *world) survey() *admin.Survey {
	s := &admin.Survey{HasMaintenanceMode: !w.old, LeaderEpochs: map[admin.TopicPartition]int32{journalPartition: 0}}
	for id := int32(1); id <= 4; id++ {
		f := w.nodes[id]
		if f == nil {
			continue
		}
		n := admin.Node{BrokerRole: true, Process: maintenance.Process(fmt.Sprint("run", f.restarts)), Led: &admin.TopicPartition{Partition: id}}
		n.MaintenanceStatus = admin.MaintenanceStatus{ID: id, Controller: id == w.controller, ByRoll: !f.heldAt.IsZero(), HandingOver: time.Since(f.heldAt) < handoverFor}
		n.Offline = f.offline
		s.LeaderEpochs[*n.Led] = int32(f.restarts)
		if w.old {
			n.Process = maintenance.Unidentified
		}
		if time.Now().Before(f.upAt) {
			n.Process, n.Trouble = maintenance.Unknown, "is fenced"
		}
		if !f.inSync() {
			n.Behind = []admin.TopicPartition{{Topic: "t"}}
		}
		s.Nodes = append(s.Nodes, n)
	}
	risky, downtime := time.Now().Before(w.risky), w.downtime
	s.Risks = func(id int32) (passing, lasting []admin.Problem) {
		if risky {
			passing = []admin.Problem{{What: "t-0 is short of replicas"}}
		}
		if downtime && id == 4 {
			lasting = []admin.Problem{{What: "t-1 has one replica"}}
		}
		return passing, lasting
	}
	return s
}

func (p *runner) Hold(_ context.Context, id int32, on bool) error {
	return p.call(func() error {
		if p.w.old {
			return errors.New("no maintenance mode")
		}
		if p.w.nodes[id].heldAt = (time.Time{}); on {
			p.w.nodes[id].heldAt = time.Now()
		}
		return nil
	})
}

func (p *runner) CheckPeers(_ context.Context, id int32) error {
	return p.call(func() error {
		if p.w.nodes[id].cutOff {
			return errors.New("its peers cannot reach it")
		}
		return nil
	})
}

func (p *runner) ReturnLeaders(context.Context, int32) error {
	return p.call(func() error { return nil })
}

func (p *runner) Load(context.Context) (state *State, err error) {
	err = p.call(func() error {
		if p.w.stored == nil {
			return nil
		}
		return json.Unmarshal(p.w.stored, &state)
	})
	return state, err
}

func (p *runner) Lock(context.Context) error {
	return p.call(func() error {
		if h := p.w.holder; h != nil && (h.died.IsZero() || time.Since(h.died) < lockSession) {
			return errLocked
		}
		p.w.holder = p
		return nil
	})
}

func (p *runner) Save(_ context.Context, state *State) error {
	return p.call(func() (err error) {
		if p.w.holder != p {
			return errLockLost
		}
		p.w.stored, err = json.Marshal(state)
		if p.w.afterSave != nil && state != nil {
			p.w.afterSave(state)
		}
		return err
	})
}

func (p *runner) Unlock(context.Context) {
	_ = p.call(func() error {
		if p.w.holder == p {
			p.w.holder = nil
		}
		return nil
	})
}

func (p *runner) start(n admin.Node) (Command, error) {
	w := p.w
	return fakeCommand{p, n.ID}, p.call(func() error {
		w.commands = append(w.commands, n.ID)
		for id, other := range w.nodes {
			if id != n.ID && !other.inSync() {
				w.t.Errorf("node %d is stopped before node %d has caught up", n.ID, id)
			}
		}
		if held := w.nodes[n.ID].heldAt; !w.old && (held.IsZero() || time.Since(held) < handoverFor) {
			w.t.Errorf("node %d is stopped before it has handed over", n.ID)
		}
		if time.Now().Before(w.risky) {
			w.t.Errorf("node %d is stopped while that is not safe", n.ID)
		}
		return nil
	})
}

type fakeCommand struct {
	p    *runner
	node int32
}

func (c fakeCommand) Wait() error { return c.p.do(c.node) }
func (c fakeCommand) Kill()       { c.p.w.locked(func() { c.p.w.killed++ }) }
func (c fakeCommand) Pid() int    { return 77 }
