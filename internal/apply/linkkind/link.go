package linkkind

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/units"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const section = "links"

// Links is the section links.
var Links = apply.Kind[Link]{
	Name:    section,
	Doc:     "Links, which copy the topics of other clusters.",
	Prepare: (*Link).prepare,
	Read:    read,
}

// A Link is an element of the section links.
type Link struct {
	manifest.Position
	Name     string            `yaml:"name" doc:"The link's name."`
	State    linkapi.LinkState `yaml:"state,omitempty" enum:"active,paused" doc:"The default is active."`
	Source   []string          `yaml:"source" doc:"The source's brokers, as HOST:PORT."`
	Security manifest.Configs  `yaml:"security,omitempty" doc:"A Kafka client's security settings for the source. Values can have references such as ${env:NAME}."`

	Topics          []string  `yaml:"topics" doc:"Regular expressions for the whole names of the source's topics."`
	ExcludeTopics   []string  `yaml:"exclude_topics,omitempty" doc:"The topics to leave out."`
	Configs         *[]string `yaml:"configs,omitempty" doc:"The topic configs that follow. The default is all, and [] is none."`
	ExcludeConfigs  []string  `yaml:"exclude_configs,omitempty" doc:"The topic configs to leave out."`
	Groups          *[]string `yaml:"groups,omitempty" doc:"The groups whose offsets follow. The default is all, and [] is none."`
	ExcludeGroups   []string  `yaml:"exclude_groups,omitempty" doc:"The groups to leave out."`
	ACLs            *[]string `yaml:"acls,omitempty" doc:"The principals whose ACLs follow. The default is all, and [] is none."`
	ExcludeACLs     []string  `yaml:"exclude_acls,omitempty" doc:"The principals to leave out."`
	Subjects        *[]string `yaml:"subjects,omitempty" doc:"The subjects that follow, if both registries are named. The default is all."`
	ExcludeSubjects []string  `yaml:"exclude_subjects,omitempty" doc:"The subjects to leave out."`

	Prefix       string           `yaml:"prefix,omitempty" doc:"Put before the names of the topics here. It cannot change."`
	SourcePrefix string           `yaml:"source_prefix,omitempty" doc:"Taken off the source's names, as by a reversed link. It cannot change."`
	Replicas     int              `yaml:"replicas,omitempty" min:"1" doc:"The replication factor of new topics. The default is the source's."`
	TopicConfigs manifest.Configs `yaml:"topic_configs,omitempty" doc:"Topic configs that differ from the source's."`
	OwnRetention bool             `yaml:"own_retention,omitempty" doc:"Delete records by each topic's retention here, instead of when the source does."`
	Throttle     string           `yaml:"throttle,omitempty" doc:"The most that the link fetches per second, such as 50MB."`
	Connections  int              `yaml:"connections,omitempty" min:"1" doc:"From each broker to each broker of the source. The default is 4."`

	SourceRegistry Registry `yaml:"source_registry,omitempty" doc:"The source's schema registry."`
	TargetRegistry Registry `yaml:"target_registry,omitempty" doc:"This cluster's schema registry, as its brokers reach it."`

	spec linkapi.Spec // set by prepare
}

// ID implements apply.Resource.
func (l Link) ID() string { return l.Name }

func (l *Link) prepare() error {
	if err := linkapi.CheckName(l.Name); err != nil {
		return l.Of("name").Errorf("%w", err)
	}
	l.State = cmp.Or(l.State, linkapi.LinkActive)
	l.spec = linkapi.Spec{
		Source:         l.Source,
		Topics:         filterOf(&l.Topics, l.ExcludeTopics),
		Configs:        filterOf(l.Configs, l.ExcludeConfigs),
		Groups:         filterOf(l.Groups, l.ExcludeGroups),
		ACLs:           filterOf(l.ACLs, l.ExcludeACLs),
		Subjects:       filterOf(l.Subjects, l.ExcludeSubjects),
		Prefix:         l.Prefix,
		SourcePrefix:   l.SourcePrefix,
		Replicas:       l.Replicas,
		OwnRetention:   l.OwnRetention,
		Connections:    cmp.Or(l.Connections, linkapi.DefaultConnections),
		SourceRegistry: l.SourceRegistry.URL,
		TargetRegistry: l.TargetRegistry.URL,
	}
	if err := l.spec.Check(); err != nil {
		return l.Errorf("link %s: %w", l.Name, err)
	}
	return errors.Join(l.convertUnits(), l.checkSecurity())
}

func (l *Link) convertUnits() (err error) {
	l.spec.TopicConfigs = make(map[string]string)
	for _, name := range slices.Sorted(maps.Keys(l.TopicConfigs)) {
		if l.spec.TopicConfigs[name], err = settings.ConvertUnit(name, l.TopicConfigs[name]); err != nil {
			return l.Of("topic_configs", name).Errorf("%w", err)
		}
	}
	if l.Throttle == "" || l.Throttle == "off" {
		return nil
	}
	if l.spec.BytesPerSecond, err = units.ParseByteRate(l.Throttle); err != nil {
		return l.Of("throttle").Errorf("throttle: %w", err)
	}
	return nil
}

func filterOf(include *[]string, exclude []string) linkapi.Filter {
	f := linkapi.All()
	if include != nil {
		f.Include = *include
	}
	f.Exclude = exclude
	return f
}

// includedBy leaves out the default.
func includedBy(f linkapi.Filter) *[]string {
	if slices.Equal(f.Include, linkapi.All().Include) {
		return nil
	}
	return &f.Include
}

func exported(status *linkapi.Status) Link {
	s, credentials := status.Spec, status.Stored.Credentials
	l := Link{
		Name:            status.Name,
		Source:          s.Source,
		Security:        exportedSecurity(status.Name, credentials.Source),
		Topics:          s.Topics.Include,
		ExcludeTopics:   s.Topics.Exclude,
		Configs:         includedBy(s.Configs),
		ExcludeConfigs:  s.Configs.Exclude,
		Groups:          includedBy(s.Groups),
		ExcludeGroups:   s.Groups.Exclude,
		ACLs:            includedBy(s.ACLs),
		ExcludeACLs:     s.ACLs.Exclude,
		Subjects:        includedBy(s.Subjects),
		ExcludeSubjects: s.Subjects.Exclude,
		Prefix:          s.Prefix,
		SourcePrefix:    s.SourcePrefix,
		Replicas:        s.Replicas,
		TopicConfigs:    s.TopicConfigs,
		OwnRetention:    s.OwnRetention,
		SourceRegistry:  exportedRegistry(status.Name, "source", s.SourceRegistry, credentials.SourceRegistry),
		TargetRegistry:  exportedRegistry(status.Name, "target", s.TargetRegistry, credentials.TargetRegistry),
	}
	if status.State == linkapi.LinkPaused {
		l.State = status.State
	}
	if s.BytesPerSecond > 0 {
		l.Throttle = strconv.FormatInt(s.BytesPerSecond, 10)
	}
	if s.Connections != linkapi.DefaultConnections {
		l.Connections = s.Connections
	}
	return l
}

func filtersOf(s linkapi.Spec) map[string]linkapi.Filter {
	return map[string]linkapi.Filter{"topics": s.Topics, "configs": s.Configs, "groups": s.Groups, "acls": s.ACLs, "subjects": s.Subjects}
}

// flatten returns the fields of a definition that are set, in a form that is equal if their effect is.
func flatten(s linkapi.Spec) map[string]string {
	set := func(list []string) string {
		return fmt.Sprintf("%q", slices.Compact(slices.Sorted(slices.Values(list))))
	}
	fields := map[string]string{
		"source":        set(s.Source),
		"replicas":      strconv.Itoa(s.Replicas),
		"own_retention": strconv.FormatBool(s.OwnRetention),
		"throttle":      strconv.FormatInt(s.BytesPerSecond, 10),
		"connections":   strconv.Itoa(s.Connections),
	}
	for name, f := range filtersOf(s) {
		fields[name] = set(f.Include)
		fields["exclude_"+name] = set(f.Exclude)
	}
	maps.DeleteFunc(fields, func(_, value string) bool { return value == "0" || value == "false" || value == "[]" })
	for name, text := range map[string]string{"prefix": s.Prefix, "source_prefix": s.SourcePrefix, "source_registry": s.SourceRegistry, "target_registry": s.TargetRegistry} {
		if text != "" {
			fields[name] = text
		}
	}
	for name, value := range s.TopicConfigs {
		fields["topic_configs."+name] = value
	}
	return fields
}

// MayCreate reports whether a link of the files would create a topic here, if its source has it.
func MayCreate(c *apply.Cluster, topic string) bool {
	return slices.ContainsFunc(apply.Declared[Link](c), func(l Link) bool {
		selected, _ := l.spec.Topics.Compile() // prepare has checked it
		name, prefixed := strings.CutPrefix(topic, l.Prefix)
		return prefixed && selected.MatchTopic(l.SourcePrefix+name)
	})
}
