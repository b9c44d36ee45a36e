package streams

import (
	"errors"
	"reflect"

	"github.com/moldau/moldau/streams/internal/task"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Builder collects the steps of a topology. Steps do not return errors: [New] and [Describe]
// report all that is wrong with a topology, each with the name of its node.
type Builder topology.Graph

func (b *Builder) graph() *topology.Graph { return (*topology.Graph)(b) }

func build(app string, define func(*Builder)) (*topology.Topology, error) {
	if define == nil {
		return nil, errors.New("the topology function is nil")
	}
	b := (*Builder)(topology.NewGraph(app))
	define(b)
	return b.graph().Build()
}

// ErrorPolicy says what happens to a record that cannot be processed: it does not decode, has no
// valid time, makes a function fail or panic, leads to a state entry that is too large, or to an
// output that its topic would reject for its size, its timestamp or its lack of a key.
//
// When a record is skipped, only the node that failed and its children miss it. What other nodes
// did with it stands, and so does what a processor has written or emitted before it failed. A row
// of a table on which the function of [Table.Filter], [MapTable] or [GroupBy] fails counts as deleted.
type ErrorPolicy struct {
	policy task.Policy
	err    error // why it cannot be used
}

// Stop stops the application with a [RecordError]. The record is not committed, so it comes
// again at the next start. It is the default.
func Stop() ErrorPolicy { return ErrorPolicy{} }

// Skip skips the record and counts it in [Stats].
func Skip() ErrorPolicy { return ErrorPolicy{policy: task.Policy{Skip: true}} }

// DeadLetter skips the record and sends it to topic, as it was read. Headers are added:
// streams.error.message, and streams.error.node, .topic, .partition and .offset.
//
// If the failure comes after a table that coalesces its updates, the dead letter has no key, and the
// table's value in place of the record's. One that is too large for the topic has only the added
// headers, and streams.error.truncated.
func DeadLetter(topic string) ErrorPolicy {
	if topic == "" {
		return ErrorPolicy{err: errNoDeadLetterTopic}
	}
	return ErrorPolicy{policy: task.Policy{Skip: true, DeadLetter: topic}}
}

var errNoDeadLetterTopic = errors.New("the dead-letter topic has no name")

// OnError sets the policy of the whole topology. [Stream.OnError], [Table.OnError] and
// [Builder.OnErrorIn] set that of single steps.
func (b *Builder) OnError(p ErrorPolicy) { b.graph().SetPolicy(p.checked(b, "OnError")) }

// RecordError is the error of an application that a record stopped.
type RecordError struct {
	// Topic, Partition and Offset locate the input record. If the failure came from a timer, such
	// as a punctuator, Topic is empty and Offset is -1.
	Topic     string
	Partition int32
	Offset    int64
	// Node is the name of the step that failed, as Describe shows it.
	Node string
	Err  error
}

func (e *RecordError) Error() string { return (*task.RecordError)(e).Error() }

// Unwrap returns e.Err.
func (e *RecordError) Unwrap() error { return e.Err }

// Stats counts what happened to records in one instance since it started. Records that are
// processed again after a failure are counted again.
type Stats struct {
	// Processed counts the records read from source and repartition topics.
	Processed int64
	// Late counts the records that came after their window had closed, once for each window, and
	// the updates and lookups that were older than the history of a versioned table.
	Late int64
	// Dropped counts the records that a step could not use because their key or value was null.
	Dropped int64
	// Misplaced counts the records that were on another partition than their key belongs to. They
	// are processed, but joins and queries look for their keys elsewhere.
	Misplaced int64
	// Skipped and DeadLettered count the failures under the policies Skip and DeadLetter.
	Skipped      int64
	DeadLettered int64
	// Future counts the input records whose time was too far ahead; see [Builder.MaxFutureTime].
	Future int64
	// Retried counts the calls that an error policy has repeated.
	Retried int64
	// Missed counts the offsets of input records that were deleted before they were read. [Status]
	// lists them.
	Missed int64
	// Unordered counts the records that were processed so far out of the order of time that a join
	// with a table, a TTL or a timer may have given another result. The log says which, and what to do.
	Unordered int64
}

// Register makes serde the one with which the steps added after it store and repartition values
// of type T.
//
// A stream keeps the serdes of its topic for as long as its types stay the same, and there are
// built-in ones for string, []byte, int, int32, int64 and float64. Other types need Register only
// if they reach a store or a repartition topic.
func Register[T any](b *Builder, serde Serde[T]) { b.graph().Register(reflect.TypeFor[T](), serde) }

// Description shows the nodes of a topology, with their topics and stores.
type Description struct{ topology *topology.Topology }

// Describe checks a topology, as far as that is possible without a broker, and describes it.
func Describe(define func(*Builder)) (*Description, error) {
	t, err := build("", define)
	if err != nil {
		return nil, err
	}
	return &Description{t}, nil
}

// String lists the nodes as text for people. Internal topics appear without the application's
// name in front.
func (d *Description) String() string { return d.topology.Text() }

// Mermaid draws the nodes as a Mermaid flowchart.
func (d *Description) Mermaid() string { return d.topology.Mermaid() }
