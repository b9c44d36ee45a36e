package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// Schema judges and lists configs for the controller. Its methods may be called by
// several goroutines at once.
type Schema struct {
	current func() *Broker
}

// NewSchema returns a Schema whose defaults are those of current, which returns the
// broker's configuration as it is now and may be called at any time.
func NewSchema(current func() *Broker) *Schema { return &Schema{current} }

// ValidateTopic judges everything that is set for a topic. hints is how many more errors may say what was probably meant.
func (s *Schema) ValidateTopic(overrides map[string]string, hints *int) error {
	if err := checkTopic(overrides, hints); err != nil {
		return err
	}
	r := topicValues{overrides, &s.current().values}
	if least, most := r.number("min.compaction.lag.ms"), r.number("max.compaction.lag.ms"); least > most {
		return fmt.Errorf("min.compaction.lag.ms=%d is more than max.compaction.lag.ms=%d", least, most)
	}
	return nil
}

// ValidateBroker judges each value that is set dynamically for one broker, or for all of them where clusterDefault is true. What they
// say together is judged by CheckAltered, on the broker that was asked: the controller may have another file.
func (s *Schema) ValidateBroker(clusterDefault bool, overrides map[string]string, hints *int) error {
	return checkEach(overrides, brokerNames, hints, func(name, text string, known []string) error {
		return checkDynamic(clusterDefault, name, text, known)
	})
}

// errorsMax is how many configs an error names at most.
const errorsMax = 10

// checkEach judges each value that is set. Once hints, which counts down, is used up, an unknown name is not compared with the known ones.
func checkEach(set map[string]string, known []string, hints *int, check func(name, text string, known []string) error) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(set)) {
		if *hints <= 0 {
			known = nil
		}
		if err := check(name, set[name], known); err != nil {
			errs = append(errs, err)
			*hints--
		}
		if len(errs) == errorsMax {
			break
		}
	}
	return inOneLine(errors.Join(errs...))
}

func inOneLine(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(strings.ReplaceAll(err.Error(), "\n", "; "))
}

// CheckAltered judges what this broker's configuration would say together, as at a start, once alter has changed what is set
// dynamically for it, or for all brokers where clusterDefault is true.
func (b *Broker) CheckAltered(clusterDefault bool, alter func(set map[string]string)) error {
	d := b.values.dynamic
	layer := &d.Broker
	if clusterDefault {
		layer = &d.ClusterDefault
	}
	set := make(map[string]string)
	maps.Copy(set, *layer)
	alter(set)
	*layer = set
	after := b.with(d)
	return inOneLine(cmp.Or(after.checkTogether(), after.checkNewDrains(b)))
}

func checkDynamic(clusterDefault bool, name, text string, known []string) error {
	if name == "broker.id" {
		name = "node.id"
	}
	row := brokerRow(name)
	switch {
	case isTLSSetting(name):
		return errTLSDynamic(name)
	case row == nil && withoutRow(name):
		return fmt.Errorf("%s has no effect in this version, so it cannot be set dynamically", name)
	case row == nil:
		return unknownBroker(name, known)
	case row.Mode == ReadOnly:
		return fmt.Errorf("%s cannot be changed dynamically; set it in the configuration file and restart the broker", name)
	case row.Fixed:
		return fmt.Errorf("changing %s dynamically is not supported yet; set it in the configuration file and restart the broker", name)
	case row.Mode == PerBroker && clusterDefault:
		return fmt.Errorf("%s cannot be set as a cluster-wide default; specify a broker id", name)
	}
	if _, err := row.parse(text); err != nil {
		return err
	}
	if name == "max.connections.per.ip.overrides" {
		if _, err := parseIPLimits(text); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// TopicConfig is one config of a new topic as CreateTopics answers it (KIP-525). Source
// is one of the Source constants.
type TopicConfig = struct {
	Name                string
	Value               *string
	Source              int8
	ReadOnly, Sensitive bool
}

// TopicConfigs lists every config of a topic for which overrides is set. Unlike
// DescribeConfigs it names the source of a default in another unit, log.retention.hours
// say (Java: KafkaConfigSchema.resolveEffectiveTopicConfig).
func (s *Schema) TopicConfigs(overrides map[string]string) []TopicConfig {
	b := s.current()
	r := topicValues{overrides, &b.values}
	var all []TopicConfig
	for i := range topicSettings {
		row := &topicSettings[i]
		_, own := overrides[row.Name]
		if row.Internal && !own {
			continue
		}
		c := TopicConfig{Name: row.Name, Source: SourceTopic}
		if parsed, set := r.get(row.Name); set {
			text := row.text(parsed)
			c.Value = &text
		}
		if !own {
			c.Source = b.values.source(row.Synonyms)
		}
		all = append(all, c)
	}
	return all
}

// source says where the strongest of the synonyms comes from.
func (v *values) source(synonyms []string) int8 {
	for _, from := range []struct {
		set    map[string]string
		source int8
	}{{v.dynamic.Broker, SourceBroker}, {v.dynamic.ClusterDefault, SourceClusterDefault}, {v.static, SourceStatic}} {
		for _, name := range synonyms {
			if _, ok := from.set[name]; ok {
				return from.source
			}
		}
	}
	return SourceDefault
}

// row returns the row of a name of a resource type of Kafka, nil where there is none.
func rowOf(resourceType int8, name string) *Setting {
	switch resourceType {
	case metadata.ResourceTopic:
		return topicByName[name]
	case metadata.ResourceBroker:
		return brokerByName[name]
	case metadata.ResourceGroup:
		return groupByName[name]
	case metadata.ResourceClientMetrics:
		return subscriptionByName[name]
	}
	return nil
}

// Since returns the level of moldau.version that a config needs, 0 for any.
func (s *Schema) Since(resourceType int8, name string) int16 {
	if row := rowOf(resourceType, name); row != nil {
		return row.Since
	}
	return 0
}

// IsList tells whether a config is a list, and whether its name is known at all.
func (s *Schema) IsList(resourceType int8, name string) (list, known bool) {
	row := rowOf(resourceType, name)
	if row == nil {
		return false, resourceType == metadata.ResourceBroker && withoutRow(name)
	}
	return row.Type == List, true
}

// MinISR is min.insync.replicas of a topic, 0 if not set. defaults is what is set for all brokers.
func (s *Schema) MinISR(defaults, overrides map[string]string) int {
	return topicValues{overrides, s.under(defaults)}.minISR()
}

// UncleanElection is unclean.leader.election.enable of a topic, where defaults is set for all brokers.
func (s *Schema) UncleanElection(defaults, overrides map[string]string) bool {
	enabled, _ := topicValues{overrides, s.under(defaults)}.get("unclean.leader.election.enable")
	return enabled.b
}

// DeletedRetentionMs is how long a deleted topic is kept. defaults is what is set for all brokers.
func (s *Schema) DeletedRetentionMs(defaults map[string]string) int64 {
	return s.under(defaults).number(undelete.RetentionConfig)
}

// Balancer returns the balancer's settings. defaults is what is set for all brokers.
func (s *Schema) Balancer(defaults map[string]string) balance.Settings {
	v := s.under(defaults)
	// Larger values would overflow a Duration, and mean never as well.
	replaceAfter := min(v.number("balancer.replace.down.broker.after.ms"), math.MaxInt64/int64(time.Millisecond))
	return balance.Settings{
		Auto:           v.flag("balancer.enable"),
		MovesPerBroker: int(v.number("balancer.max.moves.per.broker")),
		ReplaceAfter:   time.Duration(replaceAfter) * time.Millisecond,
		CopyRate:       v.number("balancer.throttle.bytes.per.second"),
		LeaderRacks:    v.list("preferred.leader.racks"),
	}
}

// under returns the broker's values where defaults is set for all brokers: the controller decides ahead of what is
// committed, and this broker goes by that alone.
func (s *Schema) under(defaults map[string]string) *values {
	v := &s.current().values
	if maps.Equal(v.dynamic.ClusterDefault, defaults) {
		return v
	}
	ahead := values{static: v.static, dynamic: Dynamic{Broker: v.dynamic.Broker, ClusterDefault: defaults}}
	ahead.merge()
	return &ahead
}

// ListDefault is what a list holds by default.
func (s *Schema) ListDefault(resourceType int8, name string) string {
	if row := rowOf(resourceType, name); row != nil && row.Type == List {
		return row.Default
	}
	return ""
}
