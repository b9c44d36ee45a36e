package kafkakinds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/client/admin"
)

const configsSection = "configs"

// Configs is the section configs.
var Configs = apply.Kind[ConfigSet]{
	Name:    configsSection,
	Doc:     "The dynamic configs of the cluster, of brokers, of groups and of subscriptions to client metrics.",
	Prepare: (*ConfigSet).prepare,
	Read:    readConfigs,
}

// A ConfigSet is an element of Configs.
type ConfigSet struct {
	manifest.Position
	Type    string           `yaml:"type" enum:"cluster,broker,group,client-metrics" doc:"What has the configs. cluster stands for the defaults of all brokers."`
	Name    string           `yaml:"name,omitempty" doc:"The broker's id, or the name of the group or subscription."`
	Configs manifest.Configs `yaml:"configs" doc:"All of its dynamic configs; others are removed. A broker's secrets are references such as ${env:NAME}."`
}

const clientMetricsType = "client-metrics"

// ID implements apply.Resource.
func (s ConfigSet) ID() string {
	if s.Name == "" {
		return s.Type
	}
	return s.Type + ":" + s.Name
}

func (s ConfigSet) resource() admin.Resource {
	if s.Type == clientMetricsType {
		return admin.Resource{Kind: admin.SubscriptionResource, Name: s.Name}
	}
	return admin.Resource{Kind: admin.ResourceKind(s.Type), Name: s.Name}
}

func configSetOf(r admin.Resource) ConfigSet {
	if r.Kind == admin.SubscriptionResource {
		return ConfigSet{Type: clientMetricsType, Name: r.Name}
	}
	return ConfigSet{Type: string(r.Kind), Name: r.Name}
}

var secretConfig = regexp.MustCompile(`(password|secret|jaas\.config|(keystore|secret|access)\.key)$`)

func (s *ConfigSet) prepare() error {
	switch kind := s.resource().Kind; {
	case kind == admin.ClusterResource && s.Name != "":
		return s.Of("name").Errorf("the cluster has no name; delete the line, or write type: broker")
	case kind != admin.ClusterResource && s.Name == "":
		return s.Errorf("configs of type %s need a name", s.Type)
	case kind == admin.BrokerResource:
		id, err := strconv.ParseUint(s.Name, 10, 31)
		if err != nil {
			return s.Of("name").Errorf("a broker's name is its id, not %q; for all brokers write type: cluster", s.Name)
		}
		s.Name = strconv.FormatUint(id, 10)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Configs)) {
		switch reference := apply.IsReference(s.Configs[name]); {
		case !reference && secretConfig.MatchString(name):
			return s.Of("configs", name).Errorf("%s %s", name, mustBeReference)
		case reference && isRetentionDefault(name):
			return s.Of("configs", name).Errorf("%s decides when records are deleted, so a plan must show it; write its value", name)
		}
	}
	return convertUnits(s.Of("configs"), s.Configs)
}

type configState struct {
	c        *apply.Cluster
	live     map[admin.Resource]admin.Overrides
	unseen   []string                 // what is in scope and could not be listed
	settings []admin.DocumentedConfig // all of one broker, if the files set any

	// These are read only if a default changes that deletes records.
	defaults []defaults
	topics   *topicView
}

func readConfigs(ctx context.Context, c *apply.Cluster, wanted []ConfigSet) (apply.State[ConfigSet], error) {
	s := &configState{c: c, live: make(map[admin.Resource]admin.Overrides)}
	up, down, err := listBrokers(ctx, c)
	if err != nil {
		return nil, err
	}
	names, err := s.listInScope(ctx, slices.Concat(up, down))
	if err != nil {
		return nil, err
	}
	for _, w := range wanted {
		names[w.resource().Kind] = append(names[w.resource().Kind], w.Name)
	}
	for kind, list := range names {
		if err := s.describe(ctx, kind, slices.Compact(slices.Sorted(slices.Values(list))), up); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(wanted, func(w ConfigSet) bool { return ofBrokers(w.resource()) }) {
		if s.settings, err = admin.DocumentConfigs(ctx, c.Client, admin.Resource{Kind: admin.BrokerResource, Name: up[0]}); err != nil {
			return nil, err
		}
	}
	return s, s.readHeirs(ctx)
}

func ofBrokers(r admin.Resource) bool {
	return r.Kind == admin.ClusterResource || r.Kind == admin.BrokerResource
}

func (s *configState) listInScope(ctx context.Context, brokers []string) (map[admin.ResourceKind][]string, error) {
	names := map[admin.ResourceKind][]string{admin.ClusterResource: {""}, admin.BrokerResource: brokers}
	for _, kind := range []admin.ResourceKind{admin.GroupResource, admin.SubscriptionResource} {
		if !s.mayBeInScope(kind) {
			continue
		}
		var err error
		names[kind], err = admin.ListConfigResources(ctx, s.c.Broker, kind)
		if errors.Is(err, admin.ErrCannotList) {
			s.unseen = append(s.unseen, err.Error())
		} else if err != nil {
			return nil, err
		}
	}
	for kind := range names {
		names[kind] = slices.DeleteFunc(names[kind], func(name string) bool {
			return !s.c.Scope.Has(configsSection, configSetOf(admin.Resource{Kind: kind, Name: name}).ID())
		})
	}
	return names, nil
}

func (s *configState) mayBeInScope(kind admin.ResourceKind) bool {
	prefix := configSetOf(admin.Resource{Kind: kind}).Type
	return slices.ContainsFunc(s.c.Scope.Patterns(configsSection), func(pattern string) bool {
		fixed, _, _ := strings.Cut(pattern, "*")
		return strings.HasPrefix(fixed, prefix) || strings.HasPrefix(prefix, fixed)
	})
}

func (s *configState) describe(ctx context.Context, kind admin.ResourceKind, names, brokersUp []string) error {
	asked := s.c.Broker
	if kind == admin.BrokerResource { // only a broker itself knows its configs
		asked = s.c.Client
		for _, id := range names {
			s.live[admin.Resource{Kind: kind, Name: id}] = admin.Overrides{Err: fmt.Errorf("broker %s is down or does not exist; see moldau cluster brokers", id)}
		}
		names = slices.DeleteFunc(names, func(id string) bool { return !slices.Contains(brokersUp, id) })
	}
	described, err := admin.DescribeOverrides(ctx, asked, kind, names)
	for name, overrides := range described {
		s.live[admin.Resource{Kind: kind, Name: name}] = overrides
	}
	return err
}

// readHeirs reads all topics if a default changes by which they delete records.
func (s *configState) readHeirs(ctx context.Context) error {
	changes := false
	for r, live := range s.live {
		if live.Err == nil && ofBrokers(r) {
			changes = changes || changesRetention(diffValues(live.Types, live.Values, valuesAfter(s.c, r, live.Values)))
		}
	}
	if !changes {
		return nil
	}
	var err error
	if s.defaults, err = readDefaults(ctx, s.c); err != nil {
		return err
	}
	s.topics, err = readTopics(ctx, s.c, nil, apply.Everything(Topics))
	return err
}

func changesRetention(fields []apply.Field) bool {
	return slices.ContainsFunc(fields, func(f apply.Field) bool { return isRetentionDefault(f.Name) })
}

// undeclared returns the resources in scope that have configs and are in no file.
func (s *configState) undeclared(r *apply.Reporter) (sets []ConfigSet) {
	for _, text := range s.unseen {
		r.Incompletef("configs: %s", text)
	}
	byID := func(a, b admin.Resource) int { return strings.Compare(configSetOf(a).ID(), configSetOf(b).ID()) }
	for _, resource := range slices.SortedFunc(maps.Keys(s.live), byID) {
		live := s.live[resource]
		set := configSetOf(resource)
		set.Configs = managedValues(s.c, resource.Kind, live, nil)
		switch {
		case !r.InScope(set.ID()) || s.c.Declares(configsSection, set.ID()):
		case live.Err != nil:
			r.Incompletef("configs: %v", live.Err)
		case len(set.Configs) > 0:
			sets = append(sets, set)
		}
	}
	return sets
}

func (s *configState) Export(r *apply.Reporter) []ConfigSet {
	sets := s.undeclared(r)
	for _, set := range sets {
		for name := range set.Configs {
			if s.isSecret(set, name) {
				set.Configs[name] = apply.SecretReference(set.Type, cmp.Or(set.Name, "default"), name)
			}
		}
	}
	return sets
}

func (s *configState) isSecret(set ConfigSet, name string) bool {
	return secretConfig.MatchString(name) || slices.Contains(s.live[set.resource()].Sensitive, name)
}
