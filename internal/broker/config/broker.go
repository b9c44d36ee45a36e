package config

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/security/auth"
	"github.com/moldau/moldau/internal/security/kerberos"
	"github.com/moldau/moldau/internal/storage/log"
)

// Listener is one address to listen on or to tell clients.
type Listener struct {
	Name string // in capitals
	Host string // without brackets; "" is every interface, or, advertised, this machine's name
	Port int32  // 0 lets the system choose
}

// Address returns HOST:PORT as package net takes it.
func (l Listener) Address() string {
	return net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))
}

func (l Listener) String() string { return l.Name + "://" + l.Address() }

// Broker is the configuration of one broker, with the dynamic configs that With laid
// over the static ones. It is immutable.
type Broker struct {
	NodeID ids.NodeID
	Rack   string // "" where none is set
	Roles  Roles

	ClusterID string // CLUSTER_ID in a container; "" accepts any cluster, and founds one with a random id
	// ExpectedCluster is expected.cluster.id, or "". Unlike ClusterID, it is never given to a new cluster.
	ExpectedCluster string

	Listeners           []Listener // to open, those of controllers not among them; none of a controller alone
	Advertised          []Listener // in the order of Listeners
	ControllerListeners []Listener // to open but on a lone node
	ControllerAt        Listener   // where advertised.listeners has other nodes reach this controller; zero where it does not say
	InterBrokerListener string
	Voters              []Voter       // the founders, and first contacts; a founding controller that names none is the only one, and its Host is ""
	Bootstrap           []string      // HOST:PORT of controllers: those of Join, or else those of a broker that names no Voters
	Join                bool          // controller.quorum.join is set: this node never founds a cluster
	OpenToNodes         bool          // controller.listener.enable
	Secret              peer.Secret   // of cluster.secret.file
	SessionTimeout      time.Duration // a broker that is silent for longer is fenced
	HeartbeatInterval   time.Duration
	ControlledShutdown  bool // a broker that stops first moves its leaderships to others

	// TLS has the listeners with TLS that this node opens or connects to, by name.
	TLS          map[string]*TLS
	TLSMigration TLSMigration
	SASL         map[string]auth.Config // of the listeners on which clients log in, by name
	replays      *kerberos.ReplayCache  // shared by those with GSSAPI
	FirstAdmin   FirstAdmin

	// As filepath.Clean has them.
	NamedLogDirs   []string // what log.dirs names
	LogDirs        []string // those that are used: a controller alone has no data but its metadata
	MetadataLogDir string   // of a broker alone, which has no metadata log, the directory by whose id it goes

	Authorizer *acl.Policy // nil if every client may do everything

	NumPartitions            int32
	DefaultReplicationFactor int16
	AutoCreateTopics         bool
	DeleteTopicEnable        bool

	OffsetsTopicPartitions        int32
	OffsetsTopicReplicationFactor int16
	OffsetsTopicSegmentBytes      int32
	OffsetsCommitTimeout          time.Duration // of whatever a group coordinator writes
	Groups                        group.Config
	ConsumerProtocol              bool // group.coordinator.rebalance.protocols has consumer
	StreamsProtocol               bool // and streams

	ShareSessionsMax int

	Transactions            txn.Config
	TransactionTimeoutMaxMs int32
	VerifyTxnPartitions     bool // transaction.partition.verification.enable; dynamic

	ConnectionsMaxIdle    time.Duration // 0 is for ever
	QueuedMaxRequestBytes int64
	SocketRequestMaxBytes int32
	MaxConnections        int32
	MaxConnectionRate     int32 // new connections a second
	MaxConnectionsPerIP   int32
	MaxConnectionsByIP    map[string]int32 // overrides of MaxConnectionsPerIP; never changed

	FetchMaxBytes     int32
	FetchSessionSlots int32

	RecoveryThreads               int
	DirStallTimeout               time.Duration
	ProducerExpirationInterval    time.Duration // 0 is the default
	RetentionCheckInterval        time.Duration
	FlushCheckInterval            time.Duration // 0 is never
	RecoveryCheckpointInterval    time.Duration
	StartOffsetCheckpointInterval time.Duration
	HighWatermarkCheckpoint       time.Duration
	SnapshotBytes                 int64 // metadata.log.max.record.bytes.between.snapshots
	ProducerIDExpirationMs        int64
	Cleaner                       log.CleanerConfig
	RollbackUnconfirmed           bool // retention and compaction are paused
	Replication                   Replication
	Disks                         Disks
	Throttles                     Throttles
	HTTP                          HTTP
	Console                       Console
	Audit                         Audit
	Telemetry                     Telemetry
	SchemaRegistry                SchemaRegistry
	Remote                        Remote
	Backup                        Backup

	// WithoutEffect are the names that were given and do nothing yet, sorted.
	WithoutEffect []string
	// Warnings are sentences about what is probably not meant as it is written.
	Warnings []string
	// Ignored are sentences about dynamic configs that do not count, as they fit neither each other nor the static ones.
	Ignored []string

	values   values
	provided []string          // the static names whose values have a part from a config provider
	where    map[string]string // where each static name was given

	protocols map[string]Protocol // by listener name

	inContainer bool // made by NewInContainer
}

// With returns b with other dynamic configs; those that it had do not count any more. What was judged when it was set may fit a file no more
// that has changed since: such configs are left out, where Kafka leaves out all that are set (Java: DynamicBrokerConfig.updateCurrentConfig).
func (b *Broker) With(d Dynamic) *Broker {
	next := b.with(d)
	var names []string
	for i := range together {
		if err := together[i].check(next); err != nil {
			names = append(names, together[i].dynamic...)
			next.Ignored = append(next.Ignored, err.Error())
		}
	}
	if len(names) > 0 {
		next.values.merge(names...)
		next.resolveDynamic()
	}
	return next
}

// with leaves nothing out.
func (b *Broker) with(d Dynamic) *Broker {
	next := *b
	next.Ignored, next.where = nil, nil // a line of the file is not where a mistake is from now on
	next.values.dynamic = d
	next.values.merge()
	next.resolveDynamic()
	return &next
}

// resolve fills the fields from the values; what several settings say together is
// judged here.
func (b *Broker) resolve() error {
	b.resolveStatic()
	b.resolveDynamic() // second, because resolveStatic replaces whole structs
	if err := errors.Join(b.resolveNode(), b.resolveExpectedCluster(), b.resolveDirs(), b.resolveAuthorizer(), b.resolveListeners(), b.resolveAudit(), b.resolveTelemetry(), b.resolveSchemaRegistry(), b.resolveRemote(), b.resolveBackup(), b.checkSoleController(), b.resolveCluster(), b.resolveTLS(), b.checkOverrides(), b.checkReplication(), b.checkTogether(), b.resolveHTTP(), b.resolveSASL(), b.checkControllerClients(), b.checkListenerForms()); err != nil {
		return err
	}
	return b.resolveConsole()
}

func (b *Broker) resolveStatic() {
	v := &b.values
	b.Rack = v.str("broker.rack")
	b.NumPartitions = int32(v.number("num.partitions"))
	b.DefaultReplicationFactor = int16(min(v.number("default.replication.factor"), 1<<15-1))
	b.AutoCreateTopics = v.flag("auto.create.topics.enable")
	b.DeleteTopicEnable = v.flag("delete.topic.enable")
	b.ControlledShutdown = v.flag("controlled.shutdown.enable")
	b.resolveGroups()
	b.resolveShares()
	b.resolveTransactions()
	b.QueuedMaxRequestBytes = v.number("queued.max.request.bytes")
	b.SocketRequestMaxBytes = int32(v.number("socket.request.max.bytes"))
	if n := v.number("connections.max.idle.ms"); n >= 0 {
		b.ConnectionsMaxIdle = max(time.Millisecond, milliseconds(n)) // 0 is at once, and 0 of the field for ever
	}
	b.FetchMaxBytes = int32(v.number("fetch.max.bytes"))
	b.FetchSessionSlots = int32(v.number("max.incremental.fetch.session.cache.slots"))
	b.RecoveryThreads = int(v.number("num.recovery.threads.per.data.dir"))
	b.DirStallTimeout = milliseconds(v.number("log.dir.stall.timeout.ms"))
	b.ProducerExpirationInterval = milliseconds(max(0, v.number("producer.id.expiration.check.interval.ms")))
	b.RetentionCheckInterval = milliseconds(v.number("log.retention.check.interval.ms"))
	if n := v.number("log.flush.scheduler.interval.ms"); n > 0 && milliseconds(n) < maxInterval {
		b.FlushCheckInterval = milliseconds(n)
	}
	b.RecoveryCheckpointInterval = milliseconds(v.number("log.flush.offset.checkpoint.interval.ms"))
	b.StartOffsetCheckpointInterval = milliseconds(v.number("log.flush.start.offset.checkpoint.interval.ms"))
	b.HighWatermarkCheckpoint = milliseconds(v.number("replica.high.watermark.checkpoint.interval.ms"))
	b.SnapshotBytes = v.number("metadata.log.max.record.bytes.between.snapshots")
	b.resolveReplication()
	b.warnOfFloors()
}

func (b *Broker) resolveGroups() {
	v := &b.values
	b.OffsetsTopicPartitions = int32(v.number("offsets.topic.num.partitions"))
	b.OffsetsTopicReplicationFactor = int16(v.number("offsets.topic.replication.factor"))
	b.OffsetsTopicSegmentBytes = int32(v.number("offsets.topic.segment.bytes"))
	b.OffsetsCommitTimeout = milliseconds(v.number("offsets.commit.timeout.ms"))
	b.Groups = group.Config{
		MinSessionTimeoutMs:     int32(v.number("group.min.session.timeout.ms")),
		MaxSessionTimeoutMs:     int32(v.number("group.max.session.timeout.ms")),
		MaxSize:                 int32(v.number("group.max.size")),
		InitialRebalanceDelayMs: int32(v.number("group.initial.rebalance.delay.ms")),
		OffsetMetadataMaxBytes:  int32(v.number("offset.metadata.max.bytes")),
		OffsetsRetentionMs:      v.number("offsets.retention.minutes") * time.Minute.Milliseconds(),
		OffsetsCheckIntervalMs:  v.number("offsets.retention.check.interval.ms"),

		ConsumerSessionTimeoutMs:       v.bounded("group.consumer.session.timeout.ms"),
		ConsumerHeartbeatIntervalMs:    v.bounded("group.consumer.heartbeat.interval.ms"),
		ConsumerRegexRefreshIntervalMs: int32(v.number("group.consumer.regex.refresh.interval.ms")),
		ConsumerMaxSize:                int32(v.number("group.consumer.max.size")),
		ConsumerMigrationPolicy:        strings.ToLower(v.str("group.consumer.migration.policy")),
	}
	b.Groups.ConsumerAssignors = assignorNames(v.list("group.consumer.assignors"))
	protocols, _ := v.get("group.coordinator.rebalance.protocols")
	b.ConsumerProtocol = slices.Contains(protocols.list, "consumer")
	b.StreamsProtocol = slices.Contains(protocols.list, "streams")
}

// resolveDynamic fills the fields that can change while the broker runs.
func (b *Broker) resolveDynamic() {
	v := &b.values
	b.Groups.Streams = v
	b.Groups.ConsumerAssignmentIntervalMs = v.bounded("group.consumer.assignment.interval.ms")
	b.Groups.ShareAssignmentIntervalMs = v.bounded("group.share.assignment.interval.ms")
	b.resolveThrottles()
	b.resolveRemoteRates()
	b.Remote.FetchMaxWait = milliseconds(v.number("remote.fetch.max.wait.ms"))
	b.Remote.ListOffsetsTimeout = milliseconds(v.number("remote.list.offsets.request.timeout.ms"))
	b.resolveBackupTimes()
	b.VerifyTxnPartitions = v.flag("transaction.partition.verification.enable")
	b.MaxConnections = int32(v.number("max.connections"))
	b.MaxConnectionRate = int32(v.number(maxConnectionRate))
	b.MaxConnectionsPerIP = int32(v.number("max.connections.per.ip"))
	b.MaxConnectionsByIP, _ = parseIPLimits(v.str("max.connections.per.ip.overrides"))
	b.ProducerIDExpirationMs = v.number("producer.id.expiration.ms")
	const rollback = "metadata.rollback.unconfirmed"
	b.RollbackUnconfirmed = v.flag(rollback) || v.dynamic.ClusterDefault[rollback] == "true" // no broker can opt out
	b.Disks = Disks{Balance: v.flag("balancer.enable"), UsedPercentMax: v.number("balancer.disk.max.used.percent")}
	b.Cleaner = log.CleanerConfig{
		Enable:            v.flag("log.cleaner.enable") && !b.RollbackUnconfirmed,
		Threads:           int(v.number("log.cleaner.threads")),
		DedupeBufferBytes: v.number("log.cleaner.dedupe.buffer.size"),
		LoadFactor:        v.double("log.cleaner.io.buffer.load.factor"),
		IOBufferBytes:     int(v.number("log.cleaner.io.buffer.size")),
		IOBytesPerSecond:  v.double("log.cleaner.io.max.bytes.per.second"),
		Backoff:           milliseconds(v.number("log.cleaner.backoff.ms")),
	}
}

// together are the rules of what settings say together of which some, the dynamic ones, can change while the broker runs.
var together = [...]struct {
	check   func(*Broker) error
	dynamic []string
}{
	{(*Broker).checkGroups, []string{"group.consumer.assignment.interval.ms"}},
	{(*Broker).checkCleaner, []string{"log.cleaner.dedupe.buffer.size", "log.cleaner.threads"}},
	{(*Broker).checkCompactionLag, []string{"log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"}},
	{(*Broker).checkCordon, []string{cordonedDirs}},
	{(*Broker).checkConnections, []string{"max.connections.per.ip", "max.connections.per.ip.overrides"}},
}

func (b *Broker) checkTogether() error {
	var errs []error
	for i := range together {
		errs = append(errs, together[i].check(b))
	}
	return errors.Join(errs...)
}

// checkCompactionLag wants defaults that a topic may have (Java: LogConfig.validateBrokerLogConfigValues).
func (b *Broker) checkCompactionLag() error {
	const name, above = "log.cleaner.min.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms"
	if least, most := b.values.number(name), b.values.number(above); least > most {
		return b.problem(name, "%d is more than %s, which is %d", least, above, most)
	}
	return nil
}

// checkConnections wants somebody to be let in (Java: KafkaConfig.validateValues).
func (b *Broker) checkConnections() error {
	const name = "max.connections.per.ip"
	if b.MaxConnectionsPerIP == 0 && len(b.MaxConnectionsByIP) == 0 {
		return b.problem(name, "0 rejects every connection; list the allowed hosts in max.connections.per.ip.overrides, or set it to 1 or more")
	}
	return nil
}

// checkCleaner wants what a cleaner thread needs to come anywhere (Java: KafkaConfig.validateValues).
func (b *Broker) checkCleaner() error {
	const name, least = "log.cleaner.dedupe.buffer.size", 1 << 20
	if c := &b.Cleaner; c.DedupeBufferBytes/int64(c.Threads) <= least {
		return b.problem(name, "it must be more than %d bytes for each of log.cleaner.threads, which is %d", least, c.Threads)
	}
	return nil
}

// maxInterval is the longest time.Duration, some 292 years.
const maxInterval = time.Duration(1<<63 - 1)

func milliseconds(n int64) time.Duration {
	if n > int64(maxInterval/time.Millisecond) {
		return maxInterval
	}
	return time.Duration(n) * time.Millisecond
}

// problem is an error about one setting, with the place where it was given.
func (b *Broker) problem(name, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if where := b.where[name]; where != "" {
		return fmt.Errorf("%s: %s: %s", where, name, text)
	}
	return fmt.Errorf("%s: %s", name, text)
}

func (b *Broker) resolveNode() error {
	b.Roles = Roles{Broker: true, Controller: true}
	if roles, ok := b.values.get("process.roles"); ok && len(roles.list) > 0 {
		b.Roles = Roles{Broker: slices.Contains(roles.list, "broker"), Controller: slices.Contains(roles.list, "controller")}
	}
	id, ok := b.values.get("node.id")
	if !ok {
		return b.problem("node.id", "it must be set; add the line node.id=1")
	}
	b.NodeID = ids.NodeID(id.n)
	b.Join = len(b.values.list(joinSetting)) > 0
	b.OpenToNodes = b.values.flag("controller.listener.enable")
	return errors.Join(b.resolveVoters(), b.resolveBootstrap())
}

// OnDemand returns of what size this broker has topics made that a client needs, -1 where its file leaves that to the controller's. Kafka
// has the broker decide (AutoTopicCreationManager), and the two may be nodes of their own.
func (b *Broker) OnDemand() (partitions int32, replicationFactor int16) {
	partitions, replicationFactor = -1, -1
	if b.values.explicit("num.partitions") {
		partitions = b.NumPartitions
	}
	if b.values.explicit("default.replication.factor") {
		replicationFactor = b.DefaultReplicationFactor
	}
	return partitions, replicationFactor
}

func (b *Broker) resolveDirs() error {
	name := "log.dirs"
	if !b.values.explicit(name) {
		name = "log.dir"
	}
	dirs := b.values.list(name)
	if len(dirs) == 0 || slices.Contains(dirs, "") {
		return b.problem(name, "it must name at least one directory, and none may be empty")
	}
	b.NamedLogDirs = make([]string, len(dirs))
	for i, dir := range dirs {
		b.NamedLogDirs[i] = onDisk(filepath.Clean(dir))
	}
	b.LogDirs = slices.Clone(b.NamedLogDirs)
	first := b.LogDirs[0]
	b.MetadataLogDir = first
	if dir := b.values.str("metadata.log.dir"); dir != "" && b.Roles.Controller {
		b.MetadataLogDir = onDisk(filepath.Clean(dir))
	}
	if !b.Roles.Broker {
		b.LogDirs = []string{b.MetadataLogDir}
	}
	if !b.values.explicit(name) && slices.Contains(b.LogDirs, first) {
		b.Warnings = append(b.Warnings, fmt.Sprintf("log.dirs is not set, so data goes to %s, which may be cleared when the machine restarts; set log.dirs to a persistent directory", first))
	}
	return nil
}

func (b *Broker) checkOverrides() error {
	const name = "max.connections.per.ip.overrides"
	if _, err := parseIPLimits(b.values.str(name)); err != nil {
		return b.problem(name, "%v", err)
	}
	return nil
}

// parseIPLimits reads HOST:COUNT elements.
func parseIPLimits(text string) (map[string]int32, error) {
	limits := make(map[string]int32)
	for _, e := range settings.SplitList(settings.TrimTrailingComma(text)) {
		host, count, err := splitHostPort(e)
		if err != nil || host == "" {
			return nil, fmt.Errorf("%q is not HOST:COUNT", e)
		}
		limits[host] = count
	}
	return limits, nil
}

// splitHostPort reads HOST:NUMBER, an IPv6 address in brackets.
func splitHostPort(text string) (host string, number int32, err error) {
	at := strings.LastIndexByte(text, ':')
	if at < 0 {
		return "", 0, fmt.Errorf("%q has no colon", text)
	}
	n, err := strconv.ParseInt(text[at+1:], 10, 32)
	if err != nil || n < 0 {
		return "", 0, fmt.Errorf("%q does not end in a number", text)
	}
	host = text[:at]
	if inner, ok := strings.CutPrefix(host, "["); ok && strings.HasSuffix(inner, "]") {
		host = inner[:len(inner)-1]
	}
	return host, int32(n), nil
}

// PacesDisks returns log.pacing.enable.
func (b *Broker) PacesDisks() bool { return b.values.flag("log.pacing.enable") }
