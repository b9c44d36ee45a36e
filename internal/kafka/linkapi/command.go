package linkapi

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// CommandField is of an AlterReplicaLogDirs request, and OutcomeField of its response. LineageField is
// of a topic in a DescribeConfigs response. TxnLinkField is of a topic in a DescribeProducers response, and
// names the link if the producers are those of its source.
const (
	CommandField tagged.Field[Command] = 10_210
	OutcomeField tagged.Field[Outcome] = 10_210
	LineageField tagged.Field[Lineage] = 10_212
	TxnLinkField tagged.Field[string]  = 10_212
)

// CurrentField in a DescribeConfigs request makes the broker catch up with the controller quorum. In the response it
// says whether that has succeeded.
const CurrentField tagged.Field[bool] = 10_213

// Op is what a Command asks for. OpStatus needs the right to describe the cluster, and the others that
// to alter it.
type Op string

// The operations, and the fields of Outcome that each sets. All may set Notes.
const (
	OpCreate   Op = "create"   // Links
	OpSet      Op = "set"      // Links
	OpCheck    Op = "check"    // Checked
	OpStatus   Op = "status"   // Links
	OpVerify   Op = "verify"   // Verified
	OpPause    Op = "pause"    // Links
	OpResume   Op = "resume"   // Links
	OpRemove   Op = "remove"   //
	OpPromote  Op = "promote"  // Ended
	OpFailover Op = "failover" // Ended
	OpReverse  Op = "reverse"  // Reversed
	OpCompare  Op = "compare"  // Different
)

// Command is for any broker of the cluster that has the link.
type Command struct {
	Op Op `json:"op"`
	// Name may be empty for OpStatus, which then reports on all links, and for OpCheck with a Spec.
	Name string `json:"name,omitempty"`

	// Spec and Credentials are for OpCreate, OpSet and OpReverse, and for OpCheck of a link that does not
	// exist. OpSet replaces the whole Spec, and the parts of Credentials that are not empty. OpReverse needs
	// neither if the link exists, and chooses Topics and the prefixes itself if Topics is empty.
	Spec        *Spec        `json:"spec,omitempty"`
	Credentials *Credentials `json:"credentials,omitempty"`
	// AllCredentials makes OpSet remove the parts that Credentials lacks. OpCompare compares all parts.
	AllCredentials bool `json:"all_credentials,omitempty"`

	// Topics has patterns for the names here. Each must match a topic of the link. None means all topics.
	Topics []string `json:"topics,omitempty"`
	// Partitions asks OpStatus for TopicStatus.Partitions.
	Partitions bool `json:"partitions,omitempty"`
	// Stored asks OpStatus for Status.Stored.
	Stored bool `json:"stored,omitempty"`
	// IfAny lets a broker that knows of no link respond to OpStatus at once, without the controller and the
	// other brokers. It may then miss a link that has just been created.
	IfAny bool `json:"if_any,omitempty"`

	// DryRun is for OpPromote, OpFailover and OpReverse, and TimeoutMs bounds what they wait for. With
	// DryRun, OpCreate and OpSet report only the topics that a link of this name and source has or had,
	// and without a State those that it would create.
	DryRun    bool  `json:"dry_run,omitempty"`
	TimeoutMs int64 `json:"timeout_ms,omitempty"`
	// QuietMs is how long nothing must have been written to the source before OpPromote goes on.
	QuietMs int64 `json:"quiet_ms,omitempty"`
	// Force lets OpPromote go on although offsets, ACLs or schemas are not up to date, and lets OpResume
	// keep records that the source has deleted.
	Force bool `json:"force,omitempty"`
}

// Outcome is the response to a Command. One with an error may still report on what was done.
type Outcome struct {
	ErrorCode int16  `json:"error_code"`
	Message   string `json:"message"`

	Links    []Status        `json:"links,omitempty"`
	Checked  *Checked        `json:"checked,omitempty"`
	Verified *Verification   `json:"verified,omitempty"`
	Ended    []EndedTopic    `json:"ended,omitempty"`
	Reversed []ReversedTopic `json:"reversed,omitempty"`
	// Different has the JSON names of the parts of Credentials that are not as stored.
	Different []string `json:"different,omitempty"`
	// Notes are whole sentences about what the operator should know or do next.
	Notes []string `json:"notes,omitempty"`
}

// Lineage says where the records of a topic that is or was linked come from. Other clusters' links read it.
type Lineage struct {
	Link          string      `json:"link"` // the name of the link, in the cluster that has the topic
	SourceCluster string      `json:"source_cluster"`
	SourceName    string      `json:"source_name"`
	SourceID      ids.TopicID `json:"source_id"`
	// Turn is higher than that of the topic that it was copied from, as of then.
	Turn int64 `json:"turn"`
	// Origins has the ids of all clusters through which records reach the topic. It is empty once Ended is set.
	Origins []string `json:"origins,omitempty"`
	// Ended is set if the topic is writable. Ends and StableEnds then have, by partition, the end offset and the
	// last stable offset of what was copied.
	Ended      bool    `json:"ended,omitempty"`
	Ends       []int64 `json:"ends,omitempty"`
	StableEnds []int64 `json:"stable_ends,omitempty"`
}
