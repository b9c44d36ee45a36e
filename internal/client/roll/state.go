package roll

import (
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

const stateVersion = 1

// State is how far a roll has come. It never has the command, which may contain secrets.
type State struct {
	Version int       `json:"version"`
	Began   time.Time `json:"began"`
	Owner   string    `json:"owner"` // for people: the host and the process that last ran the roll
	Done    []int32   `json:"done"`
	Pending []int32   `json:"pending"`           // with the node of Attempt
	Attempt *Attempt  `json:"attempt,omitempty"` // from just before a command until its node has caught up
}

func (s *State) String() string {
	return fmt.Sprintf("begun at %s, last run by %s, nodes left: %s", s.Began.Format(time.RFC3339), s.Owner, prose.Nodes(s.Pending))
}

func (s *State) hasExactly(nodes []int32) bool {
	all := slices.Concat(s.Done, s.Pending)
	return len(admin.Except(all, nodes)) == 0 && len(admin.Except(nodes, all)) == 0
}

// next returns the first pending node that is not the active controller, which may have changed.
func (s *State) next(survey *admin.Survey) int32 {
	if s.Attempt != nil {
		return s.Attempt.Node
	}
	return s.Pending[max(0, slices.IndexFunc(s.Pending, func(id int32) bool { return !survey.Node(id).Controller }))]
}

// Attempt is one run of the command, with what it takes to tell whether the node has restarted since.
type Attempt struct {
	Node   int32               `json:"node"`
	Before maintenance.Process `json:"before"`
	// Offline counts the node's partitions that had no leader even before.
	Offline int `json:"offline,omitempty"`
	// Started is zero once the command is known to have no further effect.
	Started time.Time `json:"started,omitzero"`

	// A release without process ids leaves only signs: the node is seen down, or loses a leadership.
	Led           *admin.TopicPartition `json:"led,omitempty"`
	LedEpoch      int32                 `json:"led_epoch,omitempty"`
	WasController bool                  `json:"was_controller,omitempty"`
	QuorumEpoch   int32                 `json:"quorum_epoch,omitempty"`
	SeenDown      bool                  `json:"seen_down,omitempty"`
}

func newAttempt(s *admin.Survey, id int32) *Attempt {
	n := s.Node(id)
	a := &Attempt{
		Node:          id,
		Before:        n.Process,
		Offline:       len(n.Offline),
		Started:       time.Now(),
		Led:           n.Led,
		WasController: n.Controller,
		QuorumEpoch:   s.QuorumEpoch,
	}
	if n.Led != nil {
		a.LedEpoch = s.LeaderEpochs[*n.Led]
	}
	return a
}

// restarted takes note of a survey, and reports whether the node is up in a new process.
func (a *Attempt) restarted(s *admin.Survey) bool {
	n := s.Node(a.Node)
	switch {
	case !n.Up():
		a.SeenDown = true
		return false
	case replaced(a.Before, n.Process):
		return true
	case a.Before.IsID() && n.Process.IsID():
		return false
	case a.Led != nil:
		return s.LeaderEpochs[*a.Led] > a.LedEpoch
	case a.WasController:
		return s.QuorumEpoch > a.QuorumEpoch
	}
	return a.SeenDown && !a.Before.IsID()
}

// replaced reports whether a node is proven to run another process than before.
func replaced(before, now maintenance.Process) bool {
	return before.Responds() && now.Responds() && before != now
}
