package balance

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Settings are the balancer's dynamic configs.
type Settings struct {
	Auto           bool          // balancer.enable
	MovesPerBroker int           // balancer.max.moves.per.broker
	ReplaceAfter   time.Duration // balancer.replace.down.broker.after.ms; negative for never
	CopyRate       int64         // balancer.throttle.bytes.per.second
	LeaderRacks    []string      // preferred.leader.racks
}

// Action is what a Command asks for.
type Action string

// The actions. Those that make a plan add it to the moves that exist.
const (
	// Status changes nothing.
	Status Action = "status"
	// Balance evens out replicas, bytes and leaders.
	Balance Action = "balance"
	// Drain moves all replicas off Brokers, and keeps new ones away from them.
	Drain Action = "drain"
	// Undrain ends that, and cancels the planned moves off Brokers.
	Undrain Action = "undrain"
	// SetFactor gives Topics the replication factor Factor.
	SetFactor Action = "set-factor"
	// RaiseFactor is SetFactor for the partitions that have fewer replicas.
	RaiseFactor Action = "raise-factor"
	// Cancel cancels the planned moves of Topics.
	Cancel Action = "cancel"
)

// Command is a request to the balancer. Kafka's protocol has none, so it travels as JSON in a
// tagged field of an AlterPartitionReassignments request without topics. That gives it the same
// route to the controller and the same authorization. A broker that does not know the field
// answers without a Report.
type Command struct {
	Action Action `json:"action"`
	// DryRun reports the moves that there would be.
	DryRun     bool         `json:"dry_run,omitempty"`
	Brokers    []ids.NodeID `json:"brokers,omitempty"`
	Topics     []string     `json:"topics,omitempty"` // none means all, internal ones too
	Factor     int          `json:"factor,omitempty"`
	FewerRacks bool         `json:"fewer_racks,omitempty"` // see Input
	// Unpin hands the partitions that operators placed back to the balancer, with Balance.
	Unpin bool `json:"unpin,omitempty"`
}

// Report answers a Command with the state after it.
type Report struct {
	// Moves has every unfinished move, an operator's too.
	Moves    []MoveReport `json:"moves"`
	Draining []ids.NodeID `json:"draining"`
}

// MoveReport describes an unfinished move.
type MoveReport struct {
	Topic     string       `json:"topic"`
	Partition int32        `json:"partition"`
	From      []ids.NodeID `json:"from"`
	To        []ids.NodeID `json:"to"`
	// Bytes is how much one new replica copies, as last reported to the controller.
	Bytes int64 `json:"bytes"`
	// Tiered is set if new replicas do not copy the records that are in tiered storage.
	Tiered  bool `json:"tiered,omitempty"`
	Planned bool `json:"planned,omitempty"`
	Started bool `json:"started,omitempty"`
	// Reason is set if the move relieves a disk, unless the controller has changed since.
	Reason Reason `json:"reason,omitempty"`
	// Blocked says why the move cannot make progress, or is empty.
	Blocked string `json:"blocked,omitempty"`
}

// tag is the tagged field of a Command in a request, and of a Report in a response.
const tag = 10_010

// Attach puts a Command or a Report into the tagged fields of a request or response.
func Attach[T Command | Report](tags *kmsg.Tags, message T) {
	data, _ := json.Marshal(message) // neither type has a field that can fail
	tags.Set(tag, data)
}

// Attached returns the Command or Report in tags, or nil if there is none.
func Attached[T Command | Report](tags *kmsg.Tags) (message *T, err error) {
	tags.Each(func(key uint32, data []byte) {
		if key == tag {
			message = new(T)
			err = json.Unmarshal(data, message)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("the balancer message is not valid: %w", err)
	}
	return message, nil
}
