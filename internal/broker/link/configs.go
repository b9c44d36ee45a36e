package link

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// inherited has the configs that follow even where the source's topic has them from its brokers, because they
// decide what clients can write and read.
var inherited = []string{
	"cleanup.policy", "compression.type", "delete.retention.ms", "max.compaction.lag.ms", "max.message.bytes",
	"message.timestamp.after.max.ms", "message.timestamp.before.max.ms", "message.timestamp.type",
	"min.compaction.lag.ms", "retention.bytes", "retention.ms",
}

// describesCluster reports whether a config is about the brokers or the bucket of the cluster that has it.
func describesCluster(name string) bool {
	return strings.HasPrefix(name, "remote.") || strings.HasPrefix(name, "local.retention.") || strings.HasPrefix(name, "backup.") ||
		strings.HasSuffix(name, ".throttled.replicas")
}

// A translator turns the configs of the source's topics into those that they get here.
type translator struct {
	spec     *linkapi.Spec
	selected *linkapi.Matcher
	schema   *config.Schema
	defaults map[string]string
}

func newTranslator(spec *linkapi.Spec, schema *config.Schema) *translator {
	selected, _ := spec.Configs.Compile() // a pair's Spec has been checked
	return &translator{spec: spec, selected: selected, schema: schema, defaults: configValues(schema, nil)}
}

// follows reports whether the link sets a config from the source.
func (t *translator) follows(name string) bool {
	retention := name == "retention.ms" || name == "retention.bytes"
	return t.selected.Match(name) && !describesCluster(name) && !(retention && t.spec.OwnRetention)
}

// translate returns a topic's configs for the given replication factor, and what it has to leave out.
func (t *translator) translate(source *pair.SourceTopic, replicas int) (configs map[string]string, notes []string) {
	configs = make(map[string]string)
	for _, c := range source.Configs {
		_, overridden := t.spec.TopicConfigs[c.Name]
		wanted := c.Own || slices.Contains(inherited, c.Name) && c.Value != t.defaults[c.Name]
		if overridden || !wanted || !t.follows(c.Name) {
			continue
		}
		if err := t.check(c, replicas); err != nil {
			notes = append(notes, fmt.Sprintf("%s=%s does not follow: %v", c.Name, c.Value, err))
			continue
		}
		configs[c.Name] = c.Value
	}
	maps.Copy(configs, t.spec.TopicConfigs)
	return configs, notes
}

func (t *translator) check(c pair.SourceConfig, replicas int) error {
	if least, err := strconv.Atoi(c.Value); c.Name == "min.insync.replicas" && err == nil && least > replicas {
		return fmt.Errorf("the replication factor here is %d", replicas)
	}
	hints := 0
	return t.schema.ValidateTopic(map[string]string{c.Name: c.Value}, &hints)
}

// tombstoneMs returns LinkedTopic.TombstoneMs.
func tombstoneMs(source *pair.SourceTopic) int64 {
	if !strings.Contains(source.Config("cleanup.policy"), "compact") {
		return -1
	}
	ms, _ := strconv.ParseInt(source.Config("delete.retention.ms"), 10, 64) // if unknown, any gap is doubted
	return ms
}
