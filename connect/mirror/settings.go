package mirror

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/clients"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// Source is the mirror connector.
var Source = connect.Plugin{
	Class:          "moldau.MirrorSourceConnector",
	Aliases:        []string{javaPackage + "MirrorSourceConnector", "Mirror"},
	Doc:            "Copies topics, their configs and the offsets of consumer groups from another Kafka cluster.",
	Settings:       slices.Concat(clients.Prefixed(sourcePrefix, sourceSettings()), ownSettings, workerDefaults),
	Ignored:        ignored,
	NewSource:      newTask,
	ExactlyOnce:    true,
	Validate:       validate,
	ValidateOffset: validateOffset,
}

// ignored lists the settings of MirrorMaker 2 for what the worker or the mirror does in its own way.
var ignored = []string{"target.cluster.bootstrap.servers", "target.cluster.security.protocol", "offset-syncs.topic.*", "offset.lag.max",
	"checkpoints.topic.replication.factor", "heartbeats.topic.replication.factor", "refresh.groups.interval.seconds", "admin.timeout.ms", "consumer.poll.timeout.ms"}

const (
	sourcePrefix   = "source.cluster."
	javaPackage    = "org.apache.kafka.connect.mirror."
	defaultPolicy  = javaPackage + "DefaultReplicationPolicy"
	identityPolicy = javaPackage + "IdentityReplicationPolicy"
	bytesConverter = "org.apache.kafka.connect.converters.ByteArrayConverter"
)

// sourceSettings returns the settings of the source's client. The isolation level and the reset
// policy are not among them: the mirror's guarantees depend on both.
func sourceSettings() connect.Settings {
	settings := slices.Clone(clients.ConnectionSettings)
	for _, s := range clients.ConsumerSettings {
		if s.Name == "max.poll.records" {
			s.Default = "10000" // with exactly-once, each batch costs a transaction
		}
		if s.Name != "isolation.level" && s.Name != "auto.offset.reset" {
			settings = append(settings, s)
		}
	}
	return settings
}

var ownSettings = connect.Settings{
	{Name: "source.cluster.alias", Default: "source", Check: checkNamePart,
		Doc: "The name of the source cluster: the prefix of mirrored topics, and part of the stored offsets."},
	{Name: "target.cluster.alias", Default: "target",
		Doc: "The name that a mirror in the other direction has for the worker's cluster. Topics with this prefix are not mirrored back."},
	{Name: "replication.policy.class", OneOf: []string{"default", "identity", defaultPolicy, identityPolicy}, Default: "default",
		Doc: "Whether a mirrored topic's name has the source's alias before it (`default`) or stays the same (`identity`)."},
	{Name: "replication.policy.separator", Default: ".", Check: checkNamePart, Doc: "What stands between the alias and the topic's name."},
	{Name: "provenance.header.enabled", Type: connect.SettingBoolean,
		Doc: "Add the header `" + provenanceHeader + "` to each record, and leave out records that came from the target. By default true with the `identity` policy, where nothing else prevents loops."},
	{Name: "topics", Type: connect.SettingList, Default: ".*", Check: checkPatterns, Doc: "Regular expressions for the whole names of the topics to mirror."},
	{Name: "topics.exclude", Type: connect.SettingList, Check: checkPatterns,
		Default: `.*\.replica, (.*[._-])?connect[._-](.*[._-])?(configs?|offsets?|status|statuses)`,
		Doc:     "Regular expressions for topics to leave out. The default has the usual names of other workers' topics. Internal topics and this worker's own are always left out."},
	{Name: "refresh.topics.enabled", Type: connect.SettingBoolean, Default: "true", Doc: "Also mirror topics that appear while a task runs."},
	{Name: "refresh.topics.interval.seconds", Type: connect.SettingInt, Default: "10", Check: connect.AtLeast(1), Doc: "How often to look for new topics and partitions."},
	{Name: "replication.factor", Type: connect.SettingInt, Check: checkReplicationFactor,
		Doc: "The replication factor of new topics; -1 for the brokers' default. By default 3, or the number of brokers if that is less."},
	{Name: "sync.topic.configs.enabled", Type: connect.SettingBoolean, Default: "true", Doc: "Keep the configs of mirrored topics equal to the source's. New topics get them in any case."},
	{Name: "sync.topic.configs.interval.seconds", Type: connect.SettingInt, Default: "60", Check: connect.AtLeast(1), Doc: "How often to compare them."},
	{Name: "config.properties.exclude", Type: connect.SettingList, Check: checkPatterns,
		Default: `.*\.replication\.throttled\.replicas, min\.insync\.replicas, unclean\.leader\.election\.enable, remote\..*, local\.retention\..*`,
		Doc:     "Regular expressions for topic configs that the target keeps for itself."},
	{Name: "use.defaults.from", OneOf: []string{"target", "source"}, Default: "target", Doc: "Which cluster's defaults apply to the configs that a source topic does not set."},
	{Name: "sync.group.offsets.enabled", Type: connect.SettingBoolean, Default: "false", Doc: "Commit translated offsets on the target, for groups that have no members there."},
	{Name: "sync.group.offsets.interval.seconds", Type: connect.SettingInt, Default: "10", Check: connect.AtLeast(1), Doc: "How often to list the source's groups and commit their offsets."},
	{Name: "groups", Type: connect.SettingList, Default: ".*", Check: checkPatterns, Doc: "Regular expressions for the whole names of those groups."},
	{Name: "groups.exclude", Type: connect.SettingList, Default: "console-consumer-.*, connect-.*, __.*", Check: checkPatterns, Doc: "Regular expressions for groups to leave out."},
}

var workerDefaults = connect.Settings{
	{Name: "key.converter", Default: bytesConverter, Doc: "The converter of keys. The default copies them unchanged."},
	{Name: "value.converter", Default: bytesConverter, Doc: "The converter of values. The default copies them unchanged."},
	{Name: "header.converter", Default: bytesConverter, Doc: "The converter of headers. The default copies them unchanged."},
	{Name: "errors.retry.delay.max.ms", Type: connect.SettingLong, Default: "2000", Doc: "The longest pause between attempts to reach a cluster."},
}

// config is a connector's config, parsed.
type config struct {
	naming
	source         []kgo.Opt
	pollRecordsMax int
	provenance     bool

	refreshTopics     bool
	refreshInterval   time.Duration
	replicationFactor int16 // 0 if it is not set

	syncConfigs     bool
	configsInterval time.Duration
	excludedConfigs patterns
	sourceDefaults  bool

	syncGroups             bool
	groupsInterval         time.Duration
	groups, excludedGroups patterns
	// transformed says that a record may be written to another partition than the mirror chose, so
	// that its receipt means nothing. lossless says that no record can be dropped on the way.
	transformed, lossless bool
}

func parseConfig(connector *connect.Connector) (*config, error) {
	c := connector.Config
	seconds := func(name string) time.Duration { return time.Duration(c.Int(name+".interval.seconds")) * time.Second }
	source := c.Under(sourcePrefix)
	source["isolation.level"], source["auto.offset.reset"] = "read_committed", "none"
	cfg := &config{
		naming:         newNaming(c),
		pollRecordsMax: source.Int("max.poll.records"),
		provenance:     c.Bool("provenance.header.enabled"),

		refreshTopics:     c.Bool("refresh.topics.enabled"),
		refreshInterval:   seconds("refresh.topics"),
		replicationFactor: int16(c.Int("replication.factor")),

		syncConfigs:     c.Bool("sync.topic.configs.enabled"),
		configsInterval: seconds("sync.topic.configs"),
		excludedConfigs: compile(c, "config.properties.exclude"),
		sourceDefaults:  c["use.defaults.from"] == "source",

		syncGroups:     c.Bool("sync.group.offsets.enabled"),
		groupsInterval: seconds("sync.group.offsets"),
		groups:         compile(c, "groups"),
		excludedGroups: compile(c, "groups.exclude"),
		transformed:    len(c.List("transforms")) > 0,
	}
	cfg.lossless = !cfg.transformed && c["errors.tolerance"] != "all"
	if c["provenance.header.enabled"] == "" {
		cfg.provenance = cfg.identity
	}
	security, err := sourceSecurity(connector)
	cfg.source = slices.Clip(slices.Concat(clients.Connection(source), clients.Consumer(source), security))
	return cfg, errors.Join(slices.Concat([]error{err}, unsupported(c), cfg.conflicts())...)
}

// sourceSecurity takes nothing from the worker's settings, whose credentials are for its own cluster.
func sourceSecurity(c *connect.Connector) ([]kgo.Opt, error) {
	settings := clientsec.Select(c.Config.Under(sourcePrefix))
	if settings[clientsec.Protocol] == "PLAINTEXT" {
		return new(clientsec.Security).Options(), nil
	}
	if err := clients.CheckFiles(sourcePrefix, settings, c.Config.Bool(clients.WorkerConfined), c.OpenFile); err != nil {
		return nil, err
	}
	security, err := clients.Security(sourcePrefix, settings)
	if err != nil {
		return nil, err
	}
	return security.Options(), nil
}

// patterns match whole names.
type patterns []*regexp.Regexp

// compile returns the patterns of a setting that checkPatterns has accepted.
func compile(c connect.Config, setting string) (compiled patterns) {
	for _, pattern := range c.List(setting) {
		compiled = append(compiled, regexp.MustCompile(whole(pattern)))
	}
	return compiled
}

func whole(pattern string) string { return "^(?:" + pattern + ")$" }

func (p patterns) match(name string) bool {
	return slices.ContainsFunc(p, func(r *regexp.Regexp) bool { return r.MatchString(name) })
}

func checkPatterns(list string) error {
	for _, pattern := range (connect.Config{"": list}).List("") {
		for _, form := range []string{pattern, whole(pattern)} {
			if _, err := regexp.Compile(form); err != nil {
				return fmt.Errorf("%w; the syntax is RE2, which has no lookaround and no back references", err)
			}
		}
	}
	return nil
}

func checkNamePart(part string) error {
	if strings.Trim(part, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") != "" {
		return fmt.Errorf("%q cannot be part of a topic name, which has only letters, digits, dots, underscores and hyphens", part)
	}
	return nil
}

func checkReplicationFactor(value string) error {
	if n := (connect.Config{"": value}).Int(""); n != -1 && (n < 1 || n > 1<<15-1) {
		return fmt.Errorf("%s is out of range; it must be between 1 and 32767, or -1 for the brokers' default", value)
	}
	return nil
}
