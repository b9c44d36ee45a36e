package kafkakinds

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/client/admin"
)

// retentionDefaults has the broker's name for each config of a topic that deletes records.
var retentionDefaults = map[string]string{
	"cleanup.policy":        "log.cleanup.policy",
	"retention.ms":          "log.retention.ms",
	"retention.bytes":       "log.retention.bytes",
	"delete.retention.ms":   "log.cleaner.delete.retention.ms",
	"min.compaction.lag.ms": "log.cleaner.min.compaction.lag.ms",
}

func isRetentionDefault(name string) bool {
	return name == undeleteWindow || slices.Contains(slices.Collect(maps.Values(retentionDefaults)), name)
}

// defaults is what topics inherit on one broker, before and after a run.
type defaults struct {
	broker        string
	before, after admin.Retention
}

// readDefaults returns the defaults of each broker that is up.
func readDefaults(ctx context.Context, c *apply.Cluster) ([]defaults, error) {
	up, _, err := listBrokers(ctx, c)
	if err != nil {
		return nil, err
	}
	var all []defaults
	for _, id := range up {
		broker := admin.Resource{Kind: admin.BrokerResource, Name: id}
		configs, err := admin.DocumentConfigs(ctx, c.Client, broker)
		if err != nil {
			return nil, err
		}
		l := newLayers(configs)
		d := defaults{broker: id, before: l.retention()}
		l.broker = valuesAfter(c, broker, l.broker)
		l.cluster = valuesAfter(c, admin.Resource{Kind: admin.ClusterResource}, l.cluster)
		d.after = l.retention()
		all = append(all, d)
	}
	return all, nil
}

// valuesAfter returns the overrides that the section configs leaves a resource with.
func valuesAfter(c *apply.Cluster, r admin.Resource, now map[string]string) map[string]string {
	for _, wanted := range apply.Declared[ConfigSet](c) {
		if wanted.resource() == r {
			return wanted.Configs
		}
	}
	if c.Scope.Has(configsSection, configSetOf(r).ID()) {
		return nil
	}
	return now
}

// layers are the sources of a broker's settings, strongest first.
type layers struct{ broker, cluster, static, builtIn map[string]string }

func newLayers(configs []admin.DocumentedConfig) layers {
	from := func(source kmsg.ConfigSource) map[string]string {
		values := make(map[string]string)
		for _, c := range configs {
			for _, s := range c.Synonyms {
				if s.Source == source.String() && s.Value != nil {
					values[s.Name] = *s.Value
				}
			}
		}
		return values
	}
	return layers{
		broker:  from(kmsg.ConfigSourceDynamicBrokerConfig),
		cluster: from(kmsg.ConfigSourceDynamicDefaultBrokerConfig),
		static:  from(kmsg.ConfigSourceStaticBrokerConfig),
		builtIn: from(kmsg.ConfigSourceDefaultConfig),
	}
}

func (l layers) retention() admin.Retention {
	values := overlay(l.builtIn, l.static, l.cluster, l.broker)
	r := admin.Retention{undeleteWindow: values[undeleteWindow]}
	for name, setting := range retentionDefaults {
		r[name] = values[setting]
	}
	inMillis := func(setting string, unit time.Duration) string {
		n, err := strconv.ParseInt(strings.TrimSpace(values[setting]), 10, 32)
		if err != nil {
			return ""
		}
		return strconv.FormatInt(n*unit.Milliseconds(), 10)
	}
	r["retention.ms"] = cmp.Or(r["retention.ms"], inMillis("log.retention.minutes", time.Minute), inMillis("log.retention.hours", time.Hour))
	return r
}

// overlay merges maps, of which the later win.
func overlay(all ...map[string]string) admin.Retention {
	merged := admin.Retention{}
	for _, values := range all {
		maps.Copy(merged, values)
	}
	return merged
}

// judgeOverrides says when a topic's overrides should change, and what that deletes. They change
// before the defaults do if that deletes nothing, and otherwise afterwards. What the defaults then
// delete is for lossByDefaults to say. brokers is empty if the caller may not read the defaults.
func judgeOverrides(live admin.Overrides, wanted map[string]string, brokers []defaults) (_ apply.Stage, loss string) {
	if len(brokers) == 0 {
		for _, f := range apply.DiffFields(live.Values, wanted) {
			if f.To == nil && retentionDefaults[f.Name] != "" {
				return apply.SetTopics, "the default of " + f.Name + " may keep fewer records, and reading it needs DescribeConfigs on the cluster"
			}
		}
		brokers = []defaults{{before: live.Inherited, after: live.Inherited}}
	}
	stage := apply.SetTopicConfigs
	for _, d := range brokers {
		now := overlay(d.before, live.Values)
		if len(now.Losses(overlay(d.before, wanted))) > 0 {
			stage = apply.SetTopics
		}
		atEnd := now.Losses(overlay(d.after, wanted))
		between := now.Losses(overlay(d.after, live.Values))
		loss = cmp.Or(loss, strings.Join(atEnd, "; "), strings.Join(between, "; "))
	}
	if stage == apply.SetTopicConfigs {
		return stage, ""
	}
	return stage, loss
}

// lossByDefaults says what new defaults delete from a topic that goes from live to wanted overrides.
func lossByDefaults(live, wanted map[string]string, brokers []defaults) string {
	for _, d := range brokers {
		after := overlay(d.after, wanted)
		losses := overlay(d.before, live).Losses(after)
		if len(losses) > 0 && len(overlay(d.before, wanted).Losses(after)) > 0 {
			return strings.Join(losses, "; ")
		}
	}
	return ""
}
