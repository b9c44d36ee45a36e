package mirror

import (
	"cmp"
	"context"
	"maps"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const unlimited = "9223372036854775807"

// timestampConfigs make a topic keep the timestamps that it is given, however old or new.
var timestampConfigs = map[string]string{
	"message.timestamp.type":              "CreateTime",
	"message.timestamp.before.max.ms":     unlimited,
	"message.timestamp.after.max.ms":      unlimited,
	"message.timestamp.difference.max.ms": unlimited, // before Kafka 4.0
}

// copyable returns the configs of a source topic that its copy is to have.
func (w *watcher) copyable(source kadm.ResourceConfig) map[string]string {
	configs := map[string]string{}
	for _, c := range source.Configs {
		set := c.Source == kmsg.ConfigSourceDynamicTopicConfig || w.cfg.sourceDefaults
		if set && c.Value != nil && !strings.HasPrefix(c.Key, "message.timestamp.") && !w.cfg.excludedConfigs.match(c.Key) {
			configs[c.Key] = *c.Value
		}
	}
	return configs
}

// wanted returns the configs to set on a copy: copyable and timestampConfigs, as far as they are
// among those that the target knows. known is empty if the target does not tell.
func (w *watcher) wanted(copyable map[string]string, known map[string]kadm.Config) map[string]string {
	configs := map[string]string{"message.timestamp.type": timestampConfigs["message.timestamp.type"]}
	for name, value := range timestampConfigs {
		if _, ok := known[name]; ok {
			configs[name] = value
		}
	}
	for name, value := range copyable {
		if _, ok := known[name]; ok || len(known) == 0 {
			configs[name] = value
		} else if !w.unknown[name] {
			w.unknown[name] = true
			w.logger.Warn("the target cluster does not know a topic config, which is not mirrored", "config", name)
		}
	}
	return configs
}

// syncConfigs brings the configs of new topics up to date, and those of all if that is due. A
// failure is logged, does not hold up records, and is retried with the next refresh.
func (w *watcher) syncConfigs(ctx context.Context, topics map[string]topic) {
	if w.synced == nil {
		w.synced = map[string]map[string]string{}
	}
	maps.DeleteFunc(w.synced, func(name string, _ map[string]string) bool { return topics[name].name == "" })
	due := time.Since(w.syncedAt) >= w.cfg.configsInterval
	if due {
		w.syncedAt = time.Now()
	}
	var names, targets []string
	for name, t := range topics {
		if due || w.synced[name] == nil {
			names, targets = append(names, name), append(targets, t.target)
		}
	}
	if len(names) == 0 {
		return
	}
	sources, sourceErr := describeConfigs(ctx, w.source, names)
	copies, targetErr := describeConfigs(ctx, w.target, targets)
	if err := cmp.Or(sourceErr, targetErr); err != nil {
		w.logger.Warn("cannot read topic configs; retrying", "err", err)
		w.syncedAt = time.Time{}
		return
	}
	for i, name := range names {
		if err := w.syncTopic(ctx, sources[name], copies[targets[i]]); err != nil {
			w.logger.Warn("cannot mirror the configs of a topic; see config.properties.exclude", "topic", name, "err", err)
		}
	}
}

func describeConfigs(ctx context.Context, admin *kadm.Client, topics []string) (map[string]kadm.ResourceConfig, error) {
	described, err := admin.DescribeTopicConfigs(ctx, topics...)
	byName := map[string]kadm.ResourceConfig{}
	for _, resource := range described {
		byName[resource.Name] = resource
	}
	return byName, err
}

func (w *watcher) syncTopic(ctx context.Context, source, target kadm.ResourceConfig) error {
	if err := cmp.Or(source.Err, target.Err); err != nil || len(source.Configs) == 0 {
		return err
	}
	now := w.copyable(source)
	if changes := w.changes(w.synced[source.Name], now, target); len(changes) > 0 {
		altered, err := w.target.AlterTopicConfigs(ctx, changes, target.Name)
		for _, response := range altered {
			err = cmp.Or(err, explain(response.Err, response.ErrMessage))
		}
		if err != nil {
			return err
		}
	} else if expiresSooner(source, target) && !w.expiring[source.Name] {
		w.expiring[source.Name] = true
		w.logger.Warn("the copy has a shorter retention.ms than its source, so it deletes records that the source keeps; set it on the source topic, or set use.defaults.from=source",
			"topic", target.Name)
	}
	w.synced[source.Name] = now
	return nil
}

// expiresSooner reports whether retention deletes a copy's records before those of its source.
func expiresSooner(source, target kadm.ResourceConfig) bool {
	return retention(target) < retention(source)
}

// retention returns how many milliseconds a topic keeps its records.
func retention(topic kadm.ResourceConfig) int64 {
	configs := map[string]string{}
	for _, c := range topic.Configs {
		configs[c.Key] = c.MaybeValue()
	}
	millis, err := strconv.ParseInt(configs["retention.ms"], 10, 64)
	if err != nil || millis < 0 || !strings.Contains(configs["cleanup.policy"], "delete") {
		return math.MaxInt64
	}
	return millis
}

// changes returns what to alter on a copy, given the source's configs now and at the last sync.
func (w *watcher) changes(before, now map[string]string, target kadm.ResourceConfig) (changes []kadm.AlterConfig) {
	known := map[string]kadm.Config{}
	for _, c := range target.Configs {
		known[c.Key] = c
	}
	wanted := w.wanted(now, known)
	for name, c := range known {
		// Two mirrors that each enforced their source's configs would undo every change. So with
		// topics that may be mirrored back, only what has changed on the source is passed on.
		if w.cfg.identity && w.cfg.provenance && (before == nil || before[name] == now[name]) {
			continue
		}
		switch value, ok := wanted[name]; {
		case ok && value != c.MaybeValue():
			changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value})
		case !ok && c.Source == kmsg.ConfigSourceDynamicTopicConfig && !w.cfg.excludedConfigs.match(name):
			changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
		}
	}
	return changes
}
