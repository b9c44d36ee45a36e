package maintenance

import "github.com/moldau/moldau/internal/kafka/tagged"

const (
	// CommandField is of an AlterPartitionReassignments request without topics, which gives a command
	// its route to the controller and its authorization. The response repeats it once it is carried out.
	CommandField tagged.Field[Command] = 10_230
	// QueryField is of a DescribeCluster request, and ReportField of its response.
	QueryField  tagged.Field[Query]  = 10_231
	ReportField tagged.Field[Report] = 10_231
	// ProcessField is of ApiVersions between nodes: empty in the request, a Process in the response.
	ProcessField tagged.Field[Process] = 10_232
)

// NodesMax bounds the nodes of a Command and of a Query.
const NodesMax = 1000

// Command turns maintenance mode on or off.
type Command struct {
	Nodes []int32 `json:"nodes"`
	On    bool    `json:"on"`
	// ForRoll changes only what a roll has set, so that an operator's maintenance outlasts the roll.
	ForRoll bool `json:"for_roll,omitempty"`
}

// Query asks a broker for a Report.
type Query struct {
	// Restart asks for what only a restart needs.
	Restart bool `json:"restart,omitempty"`
	// Controllers are the nodes, beside the broker, whose process is wanted.
	Controllers []int32 `json:"controllers,omitempty"`
	// Peer is another broker, which the broker is to contact as a follower would.
	Peer *int32 `json:"peer,omitempty"`
}

// Report is what a broker knows. Its zero value stands for a release without maintenance mode.
type Report struct {
	// Supported says that the cluster's moldau.version has maintenance mode.
	Supported  bool    `json:"supported"`
	ByOperator []int32 `json:"by_operator,omitempty"`
	ByRoll     []int32 `json:"by_roll,omitempty"`

	// The rest needs Query.Restart, and Describe on the cluster.

	// Processes has the broker itself, and those of Query.Controllers whose address it knows.
	Processes map[int32]Process `json:"processes,omitempty"`
	// HiddenTopics says that the client may not describe some topic or its configs.
	HiddenTopics bool `json:"hidden_topics,omitempty"`
	// PeerError says why Query.Peer has not responded.
	PeerError string `json:"peer_error,omitempty"`
}

// Process identifies one run of a node. It is a random id, or one of the constants.
type Process string

// The values of a Process that are no id.
const (
	Unknown      Process = ""             // nobody can ask the node
	Down         Process = "down"         // it does not respond
	Unidentified Process = "unidentified" // it responds, and its release has no ids
)

// Responds reports whether the node has responded.
func (p Process) Responds() bool { return p != Unknown && p != Down }

// IsID reports whether p tells this run of the node from all others.
func (p Process) IsID() bool { return p.Responds() && p != Unidentified }
