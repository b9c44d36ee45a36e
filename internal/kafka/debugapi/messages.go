package debugapi

import (
	"errors"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/tagged"
)

// The tagged fields of a DescribeCluster request and its response.
const (
	RequestField  tagged.Field[Request]  = 10830
	ResponseField tagged.Field[Response] = 10830
)

const (
	// PartBytesMax bounds a part before compression. Even incompressible, it fits a response between nodes.
	PartBytesMax = 32 << 20
	// CPUProfileMax bounds Request.CPUMs.
	CPUProfileMax = time.Minute
	// AnyNode is the Request.Node for whichever node gets the request.
	AnyNode = -1
)

// A Part is one thing that a node reports. Each has its own request, so one that hangs holds up no other.
type Part string

// The parts.
const (
	PartStatus     Part = "status" // Status as JSON
	PartConfig     Part = "config" // []Setting as JSON
	PartLog        Part = "log"
	PartMetrics    Part = "metrics"
	PartGoroutines Part = "goroutines"
	PartHeap       Part = "heap"
	PartCPU        Part = "cpu"
)

// A Request asks for a part of a node. Any other node that gets it from a client passes it on.
type Request struct {
	Node  int32 `json:"node"`
	Part  Part  `json:"part"`
	CPUMs int32 `json:"cpu_ms,omitempty"`

	// Principal and Address are the client's. They count only if a node sends them.
	Principal string     `json:"principal,omitempty"`
	Address   netip.Addr `json:"address,omitzero"`
}

// A Response has a part, or an error.
type Response struct {
	ErrorCode int16  `json:"error_code,omitempty"`
	Message   string `json:"message,omitempty"`

	Data []byte `json:"data,omitempty"` // compressed with gzip
	// Lacks says why Data is incomplete, if it is.
	Lacks string `json:"lacks,omitempty"`
	// HiddenTopics is, for PartStatus, how many topics the client may not describe.
	HiddenTopics int `json:"hidden_topics,omitempty"`
}

// ErrUnsupported says that a node has ignored the request.
var ErrUnsupported = errors.New("the node does not report its log, metrics and profiles: it is Apache Kafka, or Moldau 0.2.0 or earlier; copy its log from its machine")

// Wrap returns the Kafka request that carries r.
func (r Request) Wrap() *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	RequestField.Set(&req.UnknownTags, r)
	return req
}

// Unwrap returns the Response in the response to a wrapped Request.
func Unwrap(resp kmsg.Response) (Response, error) {
	r, err := ResponseField.Get(&resp.(*kmsg.DescribeClusterResponse).UnknownTags)
	switch {
	case err != nil:
		return Response{}, err
	case r == nil:
		return Response{}, ErrUnsupported
	}
	return *r, nil
}

// Status is what a node knows without asking any other.
type Status struct {
	Node      int32     `json:"node"`
	Cluster   string    `json:"cluster_id"`
	Roles     string    `json:"roles"`
	Version   string    `json:"version"`
	Runtime   string    `json:"runtime"`
	CPUs      int       `json:"cpus"`
	Started   time.Time `json:"started"`
	Time      time.Time `json:"time"`
	Readiness string    `json:"readiness"`
	Warnings  []string  `json:"config_warnings,omitempty"`
	// RequestMetrics says whether the metrics count requests.
	RequestMetrics bool `json:"request_metrics"`

	QuorumLeader   int32            `json:"quorum_leader"` // -1 for none
	QuorumEpoch    int32            `json:"quorum_epoch"`
	QuorumLogEnd   int64            `json:"quorum_log_end"`
	MetadataOffset int64            `json:"metadata_offset"`
	Features       map[string]int16 `json:"features"`
	Nodes          []int32          `json:"nodes"` // registered brokers and voters
}

// A Setting is a config with the value that is in effect.
type Setting struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`
	Type   string  `json:"type"` // Kafka's name, such as LONG
	Source string  `json:"source"`
}
