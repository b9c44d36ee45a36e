package roll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// nodesMax keeps a State within offset.metadata.max.bytes, which is 4096 by default.
const nodesMax = 300

// plan returns the state from which the roll goes on, or why it must not. It changes nothing.
func (r *Roll) plan(ctx context.Context) (*State, error) {
	state, err := r.load(ctx)
	switch {
	case err != nil:
		return nil, err
	case state == nil && r.Resume:
		return nil, errors.New("there is no unfinished roll; leave out --resume to begin one")
	case state != nil && !r.Resume:
		return nil, fmt.Errorf("another roll is running or unfinished (%v); if it no longer runs, continue it with --resume, or end it with moldau cluster roll --abort", state)
	case state != nil && len(r.Nodes) > 0 && !state.hasExactly(r.Nodes):
		return nil, fmt.Errorf("the unfinished roll is of other nodes (%v); name no nodes with --resume", state)
	case state == nil:
		state = &State{Version: stateVersion, Began: time.Now().Truncate(time.Second)}
		if state.Pending, err = r.chooseNodes(); err != nil {
			return nil, err
		}
	}
	state.Owner = r.Owner
	for _, id := range state.Pending {
		if err := r.checkDowntime(r.latest, id); err != nil {
			return nil, err
		}
	}
	return state, nil
}

// load surveys the cluster, and returns the state of an unfinished roll, or nil.
func (r *Roll) load(ctx context.Context) (state *State, err error) {
	if err := r.await(ctx, func(*admin.Survey) (string, error) { return "", nil }); err != nil {
		return nil, err
	}
	if _, exists := r.latest.LeaderEpochs[journalPartition]; !exists {
		return nil, nil // asking would create the topic
	}
	err = r.retry(ctx, func() error {
		state, err = r.Journal.Load(ctx)
		return err
	})
	return state, err
}

// chooseNodes returns the nodes of a new roll, in order.
func (r *Roll) chooseNodes() (order []int32, err error) {
	nodes := slices.Clone(r.latest.Nodes)
	if len(r.Nodes) > 0 {
		nodes = nil
		for _, id := range r.Nodes {
			nodes = append(nodes, r.latest.Node(id))
		}
	}
	if len(nodes) > nodesMax {
		return nil, fmt.Errorf("a roll takes at most %d nodes; name some of the %d", nodesMax, len(nodes))
	}
	slices.SortStableFunc(nodes, func(a, b admin.Node) int { return cmp.Compare(rank(a), rank(b)) })
	for _, n := range nodes {
		if !n.BrokerRole && !n.ControllerRole {
			return nil, fmt.Errorf("node %d %s; name the nodes to restart, which moldau cluster brokers and moldau quorum status list", n.ID, n.Trouble)
		}
		if !slices.Contains(order, n.ID) {
			order = append(order, n.ID)
		}
	}
	return order, nil
}

// skipRemoved takes the nodes out of a resumed roll that have left the cluster meanwhile.
func (r *Roll) skipRemoved() {
	for _, id := range slices.Concat(r.state.Done, r.state.Pending) {
		if n := r.latest.Node(id); n.BrokerRole || n.ControllerRole {
			continue
		}
		r.state.Done = admin.Except(r.state.Done, []int32{id})
		r.state.Pending = admin.Except(r.state.Pending, []int32{id})
		if a := r.state.Attempt; a != nil && a.Node == id {
			r.state.Attempt = nil
		}
		r.report(StepWarning, "node %d is no longer part of the cluster, and is skipped", id)
	}
}

// rank orders nodes. Only a broker of this release can prove the restart of a controller-only node, so
// such a node comes after the brokers in an upgrade, and before them on the way back.
func rank(n admin.Node) int {
	switch {
	case n.Controller:
		return 3
	case n.BrokerRole:
		return 1
	case n.Process == maintenance.Unknown:
		return 2
	}
	return 0
}

// checkDowntime fails if no waiting can make the restart of a node safe, unless that is allowed.
func (r *Roll) checkDowntime(s *admin.Survey, id int32) error {
	if _, lasting := s.Risks(id); len(lasting) > 0 && !r.AllowDowntime {
		return fmt.Errorf("node %d cannot be restarted without downtime: %s; to accept that, give --allow-downtime", id, describeProblems(lasting))
	}
	return nil
}

// obstacle says what the restart of a node has to wait for, or is "". A cluster that could spare two
// nodes still waits for the first: the roll may be what has broken it.
func (r *Roll) obstacle(s *admin.Survey, id int32) string {
	for _, other := range slices.Concat(r.state.Done, r.state.Pending) {
		if n := s.Node(other); !n.Up() {
			return fmt.Sprintf("node %d %s (start it, or begin a roll that names only the other nodes)", other, n.Trouble)
		}
	}
	if passing, _ := s.Risks(id); len(passing) > 0 {
		return fmt.Sprintf("node %d cannot be stopped yet: %s", id, describeProblems(passing))
	}
	return ""
}

func describeProblems(problems []admin.Problem) string {
	var parts []string
	for _, p := range problems {
		parts = append(parts, fmt.Sprintf("%s (%s)", p.What, p.Do))
	}
	return strings.Join(parts, "; ")
}

// Turn is the part of one node in a roll.
type Turn struct {
	Node     admin.Node
	WaitsFor string // as of now; "" for nothing
	Downtime string // that Options.AllowDowntime accepts; "" for none
}

// DryRun returns the turns that Run would take, or its reason to refuse.
func (r *Roll) DryRun(ctx context.Context) (turns []Turn, err error) {
	if r.state, err = r.plan(ctx); err != nil {
		return nil, err
	}
	r.skipRemoved()
	for _, id := range r.state.Pending {
		_, lasting := r.latest.Risks(id)
		turns = append(turns, Turn{Node: r.latest.Node(id), WaitsFor: r.obstacle(r.latest, id), Downtime: describeProblems(lasting)})
	}
	return turns, nil
}
