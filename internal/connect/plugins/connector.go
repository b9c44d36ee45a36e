package plugins

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/redact"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// A Connector is a loaded connector config. Unless Err returns nil, only Name, Plugin, Definitions,
// Problems and the methods for secrets are usable.
type Connector struct {
	Name   string
	Plugin *connect.Plugin // nil if the class is unknown
	// Config has variables resolved and defaults filled in.
	Config connect.Config
	// Definitions are all settings that apply, those of converters and transforms included.
	Definitions []Definition
	// Problems are the errors by the ShownSetting of their setting, with secrets masked.
	Problems map[string][]string

	Key, Value, Header Instance
	Steps              []Step
	// Producer and Consumer are the worker's client settings with the connector's overrides.
	Producer, Consumer connect.Config
	// Security is nil unless the connector overrides security settings. It is then all of them.
	Security clientsec.Settings
	// UsesWarehouse says that Config has the catalog properties of the worker's WarehouseSetting.
	UsesWarehouse bool

	raw      map[string]string
	ignored  []string // names of settings that are known and have no effect; one can end in *
	warnings []string // of the plugin's Validate
	secrets  redact.Secrets
	provided redact.Secrets // what providers have supplied for the settings that are not secrets
}

// A Definition is a setting under its full name, in a group for display.
type Definition struct {
	connect.Setting
	Group string
}

// An Instance is a transform, predicate or converter with its config.
type Instance struct {
	Plugin *connect.Plugin
	Config connect.Config
}

// A Step is one of a connector's transforms.
type Step struct {
	Alias     string
	Transform Instance
	Predicate Instance // its Plugin is nil if the transform applies to all records
	Negate    bool
}

// Kind returns Source or Sink, or "" if the class is unknown.
func (c *Connector) Kind() Kind {
	if c.Plugin == nil {
		return ""
	}
	return KindOf(c.Plugin)
}

// Err returns the problems as one error with a line for each, or nil.
func (c *Connector) Err() error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(c.Problems)) {
		for _, problem := range c.Problems[name] {
			errs = append(errs, errors.New(name+": "+problem))
		}
	}
	return errors.Join(errs...)
}

// Unused returns the names of the entries that are neither defined nor known to need no effect.
func (c *Connector) Unused() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(c.raw)) {
		if c.definition(name) == nil && !c.ignores(name) {
			names = append(names, name)
		}
	}
	return names
}

// Warnings returns what is valid in the config, but probably not meant.
func (c *Connector) Warnings() (all []string) {
	if unused := c.Unused(); c.Plugin != nil && len(unused) > 0 {
		all = append(all, "these settings have no effect; check their spelling: "+strings.Join(unused, ", "))
	}
	literal := slices.DeleteFunc(slices.Sorted(maps.Keys(c.raw)), func(name string) bool { return !usualVariable.MatchString(c.Config[name]) })
	if len(literal) > 0 {
		all = append(all, "these settings have a ${...} that is taken literally, because the worker's config.providers lacks its provider: "+strings.Join(literal, ", "))
	}
	return append(all, c.warnings...)
}

// usualVariable matches what can only have been meant as a variable.
var usualVariable = regexp.MustCompile(`\$\{(env|file|directory|apply):`)

// WithWarnings returns a copy of c that also has the warnings of its plugin's Validate.
func (c *Connector) WithWarnings(warnings []string) *Connector {
	with := *c
	with.warnings = warnings
	return &with
}

// definition returns the setting with a name, or else one for a prefix of it, or nil.
func (c *Connector) definition(name string) (found *Definition) {
	for i, d := range c.Definitions {
		if d.Name == name {
			return &c.Definitions[i]
		}
		if prefix, ok := strings.CutSuffix(d.Name, "*"); ok && strings.HasPrefix(name, prefix) {
			found = &c.Definitions[i]
		}
	}
	return found
}

// ConsumerGroup returns the consumer group of a sink.
func (c *Connector) ConsumerGroup() string { return cmp.Or(c.Consumer["group.id"], "connect-"+c.Name) }

// Reads reports whether a sink reads a topic.
func (c *Connector) Reads(topic string) bool {
	pattern := c.Config["topics.regex"]
	return slices.Contains(c.Config.List("topics"), topic) || pattern != "" && matches(pattern, topic)
}

// NewTopic returns how a source creates a topic, or nil if its config says nothing on that.
func (c *Connector) NewTopic(topic string) *kclient.NewTopic {
	settings := c.Config.Under("topic.creation.default.")
	for _, alias := range c.Config.List("topic.creation.groups") {
		group := c.Config.Under("topic.creation." + alias + ".")
		match := func(pattern string) bool { return matches(pattern, topic) }
		if slices.ContainsFunc(group.List("include"), match) && !slices.ContainsFunc(group.List("exclude"), match) {
			maps.Copy(settings, group)
			break
		}
	}
	if len(settings) == 0 {
		return nil
	}
	spec := &kclient.NewTopic{
		Partitions:        int32(cmp.Or(settings.Int("partitions"), -1)),
		ReplicationFactor: int16(cmp.Or(settings.Int("replication.factor"), -1)),
		Configs:           settings,
	}
	for _, s := range TopicCreationSettings {
		delete(spec.Configs, s.Name)
	}
	return spec
}
