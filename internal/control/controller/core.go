package controller

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/security/auth/delegation"
)

// recordsMax bounds what one request may change (Java: MAX_RECORDS_PER_USER_OP).
const recordsMax = 10_000

// hintsMax is for how many errors in configurations a request is told what was probably meant.
const hintsMax = 10

// refusalBytesMax bounds the text of a refusal, which may quote what was asked for: it has to fit a string of the protocol.
const refusalBytesMax = 8 << 10

// stringBytesMax is what a string of the older protocol versions can hold.
const stringBytesMax = 32767

// ConfigSchema knows the configurations of topics, brokers and groups: their names, types,
// ranges and defaults.
type ConfigSchema interface {
	// ValidateTopic judges everything that is set for a topic. The error's text goes to the client. hints, which counts down, is
	// how many more errors may say what was probably meant: that takes long to find.
	ValidateTopic(overrides map[string]string, hints *int) error
	// Tiered reports whether a topic with these configs has tiered storage turned on.
	Tiered(overrides map[string]string) bool
	// ValidateTiering checks a change of a topic's configs against the rules of tiered storage.
	// before is nil for a new topic, and defaults is what is set for all brokers.
	ValidateTiering(topic string, defaults, before, after map[string]string) error
	// ValidateBroker judges everything that is set dynamically for one broker, or for
	// all of them where clusterDefault is true, as ValidateTopic does.
	ValidateBroker(clusterDefault bool, overrides map[string]string, hints *int) error
	// ValidateGroup judges everything that is set for a group. The error's text goes to the client.
	ValidateGroup(overrides map[string]string) error
	// TopicConfigs lists every configuration of a topic for which overrides is set.
	TopicConfigs(overrides map[string]string) []TopicConfig
	// Since returns the level of moldau.version that a config needs, 0 for any.
	Since(resourceType int8, name string) int16
	// IsList tells whether a configuration is a list that can be appended to, and
	// whether the name is known at all.
	IsList(resourceType int8, name string) (list, known bool)
	// ListDefault is what a list holds by default, elements separated by commas: the
	// base of an APPEND or SUBTRACT where nothing is set.
	ListDefault(resourceType int8, name string) string
	// MinISR is min.insync.replicas of a topic for which overrides is set, 0 if it is not set
	// at any level. defaults is what is set for all brokers.
	MinISR(defaults, overrides map[string]string) int
	// UncleanElection is unclean.leader.election.enable of such a topic.
	UncleanElection(defaults, overrides map[string]string) bool
	// DeletedRetentionMs is how long a deleted topic is kept. defaults is what is set for all brokers.
	DeletedRetentionMs(defaults map[string]string) int64
	// Balancer returns the balancer's settings. defaults is what is set for all brokers.
	Balancer(defaults map[string]string) balance.Settings
}

// TopicConfig is one configuration of a topic as CreateTopics answers it. Source is
// one of Kafka's ConfigSource numbers.
type TopicConfig = struct {
	Name                string
	Value               *string
	Source              int8
	ReadOnly, Sensitive bool
}

// CoreConfig is what the decisions depend on besides the metadata.
type CoreConfig struct {
	NumPartitions     int32 // num.partitions
	ReplicationFactor int16 // default.replication.factor
	DeleteTopicEnable bool  // delete.topic.enable

	ReplicationMax  int16         // the highest replication factor that is granted, 0 for any
	SessionTimeout  time.Duration // broker.session.timeout.ms: silence of that length fences a broker; positive
	BalanceInterval time.Duration // leader.imbalance.check.interval.seconds, 0 where leaders are not balanced

	FirstAdmin []metadata.Record // of FirstAdminRecords
	Tokens     delegation.Config
}

// Core decides. Its methods take a request and return the response and the records
// that make the response true; they change nothing but what is known of the brokers'
// sessions. Whoever takes the records calls Accept, in the order of the decisions.
// Times only ever go forward.
type Core struct {
	config CoreConfig
	schema ConfigSchema
	newID  func() ids.UUID // makes the ids of topics, timelines and tokens

	planner planner
	// beside runs work that does not touch the Core, which may make other decisions meanwhile. It
	// reports whether the decisions that were pending still stand.
	beside func(work func()) (stands bool)
	resets int // counts the calls of Reset

	// committed is the image that this node has applied, pending the one after every
	// record accepted since. Each decision is made on pending.
	committed, pending *metadata.Image
	scans              scans // of pending

	// placed counts the partitions placed so far, the state of the round robin.
	placed int
	hints  int // left of hintsMax for the request that is decided on

	mutations mutations // of the request that is decided on

	timeline ids.UUID // that this controller has begun since Lead; zero for none

	sessions map[ids.NodeID]*session
	deleted  map[string]deletedTopic // by name
	looked   time.Time               // the last Look
	balanced time.Time               // when Balance last had nothing left to do
	nextPlan time.Time               // before which AutoBalance does not plan
	reviewed time.Time               // when Review last had; zero where it is due

	relief relief

	tokensSwept time.Time // when sweepTokens last looked
}

// NewCore returns a Core that knows an empty image. newID makes the ids of topics.
func NewCore(config CoreConfig, schema ConfigSchema, newID func() ids.UUID) *Core {
	c := &Core{config: config, schema: schema, newID: newID, planner: balance.Plan, beside: runInline, sessions: make(map[ids.NodeID]*session)}
	c.deleted = make(map[string]deletedTopic)
	c.Reset(metadata.NewDelta(nil).Apply(0, 0))
	return c
}

// Reset drops every decision that img does not hold.
func (c *Core) Reset(img *metadata.Image) {
	c.committed, c.pending = img, img
	c.scans = scans{}
	c.resets++
	c.reviewed = time.Time{}
	c.placed = img.PartitionCount()
	for _, s := range c.sessions {
		s.silent, s.left = false, 0
	}
}

// Commit takes the image after one entry of this Core's own records. Where last is
// true nothing else is in flight, so that it is the pending image too.
func (c *Core) Commit(img *metadata.Image, last bool) {
	c.committed = img
	if last {
		c.pending = img
		return
	}
	c.correctEpochs()
}

// correctEpochs has the pending image take over the broker epochs that are committed. It
// has only a guess of them, which is too low where entries of the quorum's own came in between.
func (c *Core) correctEpochs() {
	var d *metadata.Delta
	for b := range c.committed.Brokers() {
		if latest, ok := c.pending.Broker(b.ID); ok && latest.Incarnation == b.Incarnation && latest.Epoch < b.Epoch {
			if d == nil {
				d = metadata.NewDelta(c.pending)
			}
			rec := latest.Record()
			rec.BrokerEpoch = b.Epoch
			_ = d.Replay(rec) // a registration fits any image
		}
	}
	if d != nil {
		c.pending = d.Apply(c.pending.Offset, c.pending.Epoch)
	}
}

// Pending returns the image that decisions are made on.
func (c *Core) Pending() *metadata.Image { return c.pending }

// Accept makes the records of a decision part of the pending image, as part of the
// entry that will have offset. An error means a bug in the decision: its records
// must not be proposed.
func (c *Core) Accept(recs []metadata.Record, offset ids.Offset, epoch ids.LeaderEpoch) error {
	d := metadata.NewDelta(c.pending)
	for _, rec := range recs {
		if err := d.Replay(rec); err != nil {
			return err
		}
		if need, level := metadata.Level(rec), max(d.Level(), 1); need > level {
			return fmt.Errorf("%T needs %s %d, the cluster has %d", rec, metadata.VersionFeature, need, level)
		}
		c.scans.outdate(rec)
		switch rec := rec.(type) {
		case *metadata.PartitionRecord:
			c.placed++
		case *metadata.ConfigRecord:
			if rec.Resource == allBrokers {
				c.reviewed = time.Time{}
			}
		}
	}
	c.pending = d.Apply(offset, epoch)
	return nil
}

// Bootstrap returns the records of the first entry of a cluster, none where it has been.
func (c *Core) Bootstrap(clusterID string, voters []metadata.Voter) []metadata.Record {
	if c.pending.ClusterID() != "" {
		return nil
	}
	recs := []metadata.Record{&metadata.ClusterRecord{ClusterID: clusterID, Voters: voters}}
	for _, f := range metadata.SupportedFeatures() {
		recs = append(recs, &metadata.FeatureLevelRecord{Name: f.Name, FeatureLevel: f.Max})
	}
	return recs
}

// level is the finalized level of moldau.version.
func (c *Core) level() int16 { return c.pending.Features()[metadata.VersionFeature] }

// replicates tells whether brokers are fenced and leaders elected: the records of that
// are of moldau.version 2.
func (c *Core) replicates() bool { return c.level() >= metadata.ReplicationVersion }

// Refusal is why a request, or a part of one, is not granted: the code that the
// client gets and a text for people.
type Refusal struct {
	Code    *kerr.Error
	Message string
	Session time.Duration // what has to end before it would be granted; 0 for no session
}

func (r *Refusal) Error() string { return r.Code.Message + ": " + r.Message }

// Unwrap makes errors.Is find the Kafka error.
func (r *Refusal) Unwrap() error { return r.Code }

func refuse(code *kerr.Error, format string, args ...any) *Refusal {
	message := fmt.Sprintf(format, args...)
	if len(message) > refusalBytesMax {
		message = strings.ToValidUTF8(message[:refusalBytesMax], "") + "..."
	}
	return &Refusal{Code: code, Message: message}
}

// wire returns what a response says: code 0 and no text where r is nil.
func (r *Refusal) wire() (int16, *string) {
	if r == nil {
		return 0, nil
	}
	return r.Code.Code, &r.Message
}

// errorMessageBudget counts the bytes of error messages in one response.
type errorMessageBudget int

// errorMessagesBytesMax bounds those bytes. Beyond it, only error codes are sent: a request may
// name millions of resources in a few bytes each.
const errorMessagesBytesMax = 1 << 20

// wire returns the error code and message for one of the many resources in a response.
func (t *errorMessageBudget) wire(r *Refusal) (int16, *string) {
	code, message := r.wire()
	if message == nil || *t > errorMessagesBytesMax {
		return code, nil
	}
	*t += errorMessageBudget(len(*message))
	return code, message
}

func refuseTooMany(count int) *Refusal {
	return refuse(kerr.PolicyViolation, "the request makes %d changes, at most %d are allowed at once: send several smaller requests",
		count, recordsMax)
}
