package linkapi

import "time"

// Status is the state of a link. Its lists of topics have only those that the caller may describe.
type Status struct {
	Name          string    `json:"name"`
	State         LinkState `json:"state"`
	SourceCluster string    `json:"source_cluster"`
	Spec          Spec      `json:"spec"`
	// Security names the protocol and the mechanism with which the link logs in.
	Security string `json:"security"`
	// Problem is why the link cannot read the source's topics now.
	Problem string `json:"problem,omitempty"`

	Lag
	Topics  []TopicStatus  `json:"topics"`
	Skipped []SkippedTopic `json:"skipped,omitempty"`

	// Each of these is nil if it is left out.
	Groups  *Following `json:"groups,omitempty"`
	ACLs    *Following `json:"acls,omitempty"`
	Schemas *Following `json:"schemas,omitempty"`

	Stored *Stored `json:"stored,omitempty"`
}

// Stored is what the cluster keeps of a link besides its Spec.
type Stored struct {
	// Credentials has Hidden for each value that is set, except for the protocol and the mechanism.
	Credentials Credentials `json:"credentials"`
	// Subjects are those that the link keeps read-only.
	Subjects []string `json:"subjects,omitempty"`
}

// Hidden stands for a secret, or for a pattern that the caller may not see.
const Hidden = "[hidden]"

// LinkState is the state of a whole link.
type LinkState string

// The states of a link. One has ended once all its topics were promoted or failed over together.
const (
	LinkActive LinkState = "active"
	LinkPaused LinkState = "paused"
	LinkEnded  LinkState = "ended"
)

// Lag is how far a copy is behind.
type Lag struct {
	// LagRecords counts offsets, as of the last contact with the source. It is -1 if there has been none.
	LagRecords int64 `json:"lag_records"`
	// LagMs is the time since the copy last had all that the source had. It grows while the source is
	// unreachable, and is -1 if unknown.
	LagMs int64 `json:"lag_ms"`
}

// Add makes l the lag of its own partitions and others together.
func (l *Lag) Add(other Lag) {
	if l.LagRecords < 0 || other.LagRecords < 0 {
		l.LagRecords = -1
	} else {
		l.LagRecords += other.LagRecords
	}
	if l.LagMs < 0 || other.LagMs < 0 {
		l.LagMs = -1
	} else {
		l.LagMs = max(l.LagMs, other.LagMs)
	}
}

// TopicState is the state of a topic of a link.
type TopicState string

// The states of a topic. Only the last two are writable.
const (
	Copying     TopicState = "copying"
	Failing     TopicState = "failing" // it cannot be copied now, and goes on by itself once it can
	Paused      TopicState = "paused"
	Stopped     TopicState = "stopped" // it needs an operator
	Promoting   TopicState = "promoting"
	FailingOver TopicState = "failing-over"
	Reversing   TopicState = "reversing"
	Promoted    TopicState = "promoted"
	FailedOver  TopicState = "failed-over"
)

// TopicStatus is the state of a topic that is or was linked.
type TopicStatus struct {
	Name           string     `json:"name"`
	SourceName     string     `json:"source_name"`
	PartitionCount int        `json:"partition_count"`
	State          TopicState `json:"state"`
	Since          time.Time  `json:"since"`
	// Problem is the cause of Failing or Stopped. For a writable topic it says what the source has besides.
	Problem string `json:"problem,omitempty"`
	// Notes names the configs that do not follow.
	Notes []string `json:"notes,omitempty"`
	Lag
	Partitions []PartitionStatus `json:"partitions,omitempty"`
}

// PartitionStatus is the state of one partition.
type PartitionStatus struct {
	Partition int32 `json:"partition"`
	End       int64 `json:"end"`        // of the committed copy, or -1 without a leader
	SourceEnd int64 `json:"source_end"` // -1 if unknown
	Lag
	Problem string `json:"problem,omitempty"`
}

// SkippedTopic is a topic that the link selects but does not copy.
type SkippedTopic struct {
	Name       string `json:"name"` // that it would have here
	SourceName string `json:"source_name"`
	Cause      string `json:"cause"`
	// Loop is set if its records come from this cluster, which is normal for links in both directions.
	Loop bool `json:"loop,omitempty"`
}

// Following is the state of the groups, ACLs or schemas of a link.
type Following struct {
	Count int `json:"count"` // of the groups, ACLs or subjects that follow
	// Time is when the last round that had no Problem began. It is zero before the first.
	Time time.Time `json:"time,omitzero"`
	// Problem is why the last round has failed as a whole.
	Problem string `json:"problem,omitempty"`
	// Held lists what does not follow, while the rest does.
	Held []Held `json:"held,omitempty"`
}

// Held is a group, ACL or subject that does not follow.
type Held struct {
	Name  string `json:"name"`
	Cause string `json:"cause"`
	// Expected is set if nothing is wrong, as for a group that has moved here.
	Expected bool `json:"expected,omitempty"`
}
