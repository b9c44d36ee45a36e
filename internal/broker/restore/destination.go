package restore

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	tieredConfig = "remote.storage.enable"
	// smallBytes is the average size of its partitions below which a topic is downloaded.
	smallBytes = 1 << 20
)

// A destination is the topic that a restore creates.
type destination struct {
	name    string
	id      ids.TopicID
	configs map[string]string

	downloads bool
	encrypted bool // its segments are written to the area Secrets
	compacted bool
	// becomesTiered and stopsTiering say how remote.storage.enable differs from the point. tieringRefused
	// is why a topic downloads that would otherwise become tiered.
	becomesTiered, stopsTiering bool
	tieringRefused              error
}

// rules are the settings of the cluster that gets the topics.
type rules struct {
	cfg      *config.Broker    // with defaults
	defaults map[string]string // what is set for all brokers
	download bool              // a topic that was not tiered stays so
}

// newDestination returns the topic as it was, without the configs that name brokers.
func (t *topic) newDestination(name string, id ids.TopicID) destination {
	configs := map[string]string{}
	maps.Copy(configs, t.Configs)
	delete(configs, "leader.replication.throttled.replicas")
	delete(configs, "follower.replication.throttled.replicas")
	return destination{name: name, id: id, configs: configs}
}

// configure decides whether a topic that has been read is tiered or downloaded. It fails if the controller
// would refuse its configs.
func (r rules) configure(t *topic, as destination) error {
	schema := config.NewSchema(func() *config.Broker { return r.cfg })
	tiered := schema.Tiered(as.configs)
	as.encrypted = t.hasSecrets() || !tiered && r.cfg.TopicBackup(t.Name, t.Configs).Encrypted
	as.compacted = r.cfg.Topic(as.configs).Log.CompactPolicy
	switch {
	case t.uploaded:
		as.configs[tieredConfig] = "true"
	case as.encrypted && tiered:
		as.stopsTiering = true
		delete(as.configs, tieredConfig)
	case tiered || as.encrypted || isCoordinatorTopic(t.Name) || r.download || t.bytes() < smallBytes*int64(len(t.parts)):
	default:
		wanted := maps.Clone(as.configs)
		wanted[tieredConfig] = "true"
		wanted["local.retention.ms"] = "-2"
		wanted["local.retention.bytes"] = "-2"
		if as.tieringRefused = schema.ValidateTiering(as.name, r.defaults, nil, wanted); as.tieringRefused == nil {
			as.becomesTiered = true
			as.configs = wanted
		}
	}
	as.downloads = !schema.Tiered(as.configs)
	if as.encrypted && !r.cfg.TopicBackup(as.name, as.configs).Encrypted {
		as.configs["backup.encrypt"] = "true" // its name has implied that
	}
	t.as = as
	err := schema.ValidateTopic(as.configs, new(1))
	if err == nil {
		err = schema.ValidateTiering(as.name, r.defaults, nil, as.configs)
	}
	if err != nil {
		return fmt.Errorf("topic %s cannot be restored with its configs: %w", t.Name, err)
	}
	return nil
}

// suspendCleanup changes the configs by which the first cleanup would delete restored records, and says so.
func (r rules) suspendCleanup(t *topic, as destination, now time.Time) (notes []string) {
	cfg := r.cfg.Topic(as.configs).Log
	suspend := func(what, name string, value, was int64) {
		as.configs[name] = strconv.FormatInt(value, 10)
		notes = append(notes, fmt.Sprintf("%s would delete restored records, so %s is %d; to resume it, run moldau config set topic %s %s=%d.",
			what, name, value, as.name, name, was))
	}
	expired := func(p *part) bool { return p.bytes > 0 && now.UnixMilli()-p.oldestMs > cfg.RetentionMs }
	tooLarge := func(p *part) bool { return p.bytes > cfg.RetentionBytes }
	dirty := func(p *part) bool { return p.End > max(p.Start, p.Cleaned, p.compaction.Cleaned) }
	if cfg.DeletePolicy && cfg.RetentionMs >= 0 && slices.ContainsFunc(t.parts, expired) {
		suspend("Retention", "retention.ms", -1, cfg.RetentionMs)
	}
	if cfg.DeletePolicy && cfg.RetentionBytes >= 0 && slices.ContainsFunc(t.parts, tooLarge) {
		suspend("Retention", "retention.bytes", -1, cfg.RetentionBytes)
	}
	if cfg.CompactPolicy && cfg.MinCompactionLagMs < math.MaxInt64 && slices.ContainsFunc(t.parts, dirty) {
		suspend("Compaction", "min.compaction.lag.ms", math.MaxInt64, cfg.MinCompactionLagMs)
		if cfg.MaxCompactionLagMs < math.MaxInt64 {
			suspend("Compaction", "max.compaction.lag.ms", math.MaxInt64, cfg.MaxCompactionLagMs)
		}
	}
	return notes
}

func (t *topic) describe() backupapi.RestoredTopic {
	d := backupapi.RestoredTopic{Name: t.as.name, Partitions: len(t.parts), Bytes: t.bytes(), Downloads: t.as.downloads}
	if !t.uploaded {
		d.Omitted = string(t.Omitted)
	}
	return d
}
