package configcmd

import (
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/client/admin"
)

const deleteOnDisable = "remote.log.delete.on.disable"

// tieringConfigs matches the configs of topics and brokers that a tieringReview has a warning for.
var tieringConfigs = regexp.MustCompile(`^((log\.|local\.)?retention\.(ms|bytes)|(log\.)?cleanup\.policy|remote\.storage\.enable)$`)

// topicLevels are the places that can give a topic's config its value at run time, by precedence.
var topicLevels = []struct {
	kind   admin.ResourceKind
	source kmsg.ConfigSource
	prefix string // of the config's name there
}{
	{kind: admin.TopicResource, source: kmsg.ConfigSourceDynamicTopicConfig},
	{kind: admin.BrokerResource, source: kmsg.ConfigSourceDynamicBrokerConfig, prefix: "log."},
	{kind: admin.ClusterResource, source: kmsg.ConfigSourceDynamicDefaultBrokerConfig, prefix: "log."},
}

// A topicChange is the effect of a change of configs on one topic.
type topicChange struct{ before, after admin.Retention }

// newTopicChange applies values, which are set or unset on a resource of that kind, to a topic's configs.
func newTopicChange(configs []admin.Config, kind admin.ResourceKind, values map[string]*string) topicChange {
	change := topicChange{before: admin.Retention{}, after: admin.Retention{}}
	for _, c := range configs {
		if c.Value != nil {
			change.before[c.Name] = *c.Value
			change.after[c.Name] = valueAfter(c, kind, values)
		}
	}
	return change
}

func valueAfter(c admin.Config, kind admin.ResourceKind, values map[string]*string) string {
	for _, level := range topicLevels {
		value, changed := values[level.prefix+c.Name]
		switch changed = changed && level.kind == kind; {
		case changed && value != nil:
			return *value
		case c.Source != level.source.String():
		case changed:
			return inheritedValue(c)
		default:
			return *c.Value
		}
	}
	return *c.Value
}

// inheritedValue returns the value that a config has once it is unset where it is set now.
func inheritedValue(c admin.Config) string {
	i := slices.IndexFunc(c.Synonyms, func(s admin.ConfigValue) bool { return s.Source != c.Source && s.Value != nil })
	if i < 0 {
		if scopes, err := config.Explain(c.Name); err == nil && scopes[0].Default != nil {
			return *scopes[0].Default
		}
		return ""
	}
	next := c.Synonyms[i]
	units := map[string]time.Duration{"log.retention.hours": time.Hour, "log.retention.minutes": time.Minute}
	if n, err := strconv.ParseInt(*next.Value, 10, 64); err == nil && units[next.Name] != 0 {
		return strconv.FormatInt(n*units[next.Name].Milliseconds(), 10)
	}
	return *next.Value
}

// losses says what the change newly deletes, if the topic is and stays tiered.
func (c topicChange) losses() []string {
	if !c.before.Tiered() || !c.after.Tiered() {
		return nil
	}
	return c.before.Losses(c.after)
}
