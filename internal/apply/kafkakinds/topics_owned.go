package kafkakinds

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/client/admin"
)

// internalPrefix starts the names of the topics that brokers and their tools keep for themselves.
const internalPrefix = "__"

// The owners of topics, as messages name them.
const (
	ownedByBrokers  = "the brokers and their tools"
	ownedByRegistry = "a schema registry"
	ownedByConnect  = "Connect"
	ownedByStreams  = "Streams applications"
	ownedByLink     = "a link"
)

// connectStorage matches the word by which the names of a Connect cluster's three topics differ.
var connectStorage = regexp.MustCompile(`(?i)^(.*)(config|offset|status)(?:s|es)?(.*)$`)

// findOwners claims the topics of services if any topic may be pruned, exported or reshaped.
func (s *topicState) findOwners(ctx context.Context, wanted []Topic) error {
	reshaped := slices.DeleteFunc(slices.Clone(wanted), func(t Topic) bool { return s.reshapes(t) == "" })
	if !s.c.Scope.Covers(apply.TopicsSection) {
		if len(reshaped) == 0 {
			return nil
		}
		var all topicView
		if err := all.list(ctx, s.c, nil); err != nil {
			return err
		}
		s.names = all.names
	}
	for _, t := range reshaped {
		if owner, err := s.ownerByRecord(ctx, t.Name); err != nil {
			return err
		} else if owner != "" {
			s.c.Claim(t.Name, owner)
		}
	}
	return claimServiceTopics(ctx, s.c, s.topicView)
}

// reshapes names a field whose change would break a service that owns the topic, or expose or drop its
// state in backups. It returns "" if none changes.
func (s *topicState) reshapes(t Topic) string {
	live := s.topics[t.Name]
	if live == nil {
		return ""
	}
	if int(t.Partitions) > len(live.replicas) {
		return "partitions"
	}
	for _, f := range s.configFields(t) {
		if f.Name == "cleanup.policy" || strings.HasPrefix(f.Name, "backup.") {
			return f.Name
		}
	}
	return ""
}

func (s *topicState) checkOwner(t Topic) error {
	owner, _ := s.c.Claims(t.Name)
	if owner == "" {
		return nil
	}
	if field := s.reshapes(t); field != "" {
		return t.Of(field).Errorf("topic %q belongs to %s, so apply does not change or remove its %s; "+
			"take the topic out of the files, or write the value that moldau topic describe shows", t.Name, owner, field)
	}
	return nil
}

// claimServiceTopics claims the topics in which a service keeps its state. The service may be stopped
// or unknown to this run, so they are recognized by the topics themselves.
func claimServiceTopics(ctx context.Context, c *apply.Cluster, v *topicView) error {
	siblings := make(map[string]int)
	for _, name := range v.names {
		siblings[connectStem(name)]++
	}
	for name, t := range v.topics {
		if owner := ownerByName(name, t, siblings); owner != "" {
			c.Claim(name, owner)
		}
	}
	claimStreamsTopics(ctx, c, v)
	return claimAuditTopic(ctx, c)
}

// connectStem returns what a name would share with the other topics of its Connect cluster, or "".
func connectStem(name string) string {
	if parts := connectStorage.FindStringSubmatch(name); parts != nil {
		return parts[1] + "*" + parts[3]
	}
	return ""
}

func (t *liveTopic) compacted() bool {
	return overlay(t.Inherited, t.Values)["cleanup.policy"] == "compact"
}

func ownerByName(name string, t *liveTopic, siblings map[string]int) string {
	switch stem := connectStem(name); {
	case t.Linked:
		return ownedByLink
	case strings.HasPrefix(name, "_schemas"):
		return ownedByRegistry
	case t.compacted() && stem != "" && siblings[stem] >= 3:
		return ownedByConnect
	case strings.HasPrefix(name, internalPrefix) || strings.HasPrefix(name, "_confluent"):
		return ownedByBrokers
	}
	return ""
}

// claimStreamsTopics claims a topic such as APP-STORE-changelog if APP has a group or a manifest.
// Without one it may be a user's, or of an application whose group has expired, so it is only kept.
func claimStreamsTopics(ctx context.Context, c *apply.Cluster, v *topicView) {
	apps := sync.OnceValue(func() []string {
		groups, _ := kadm.NewClient(c.Client).ListGroups(ctx) // a group that is missed leaves its topics kept
		apps := groups.Groups()
		for _, name := range v.names {
			if app, ok := strings.CutSuffix(name, admin.StreamsManifestSuffix); ok {
				apps = append(apps, app)
			}
		}
		return apps
	})
	for name := range v.topics {
		switch {
		case !admin.IsStreamsInternal(name) || strings.Count(name, "-") < 2:
		case slices.ContainsFunc(apps(), func(app string) bool { return strings.HasPrefix(name, app+"-") }):
			c.Claim(name, ownedByStreams)
		default:
			c.Keep(name, "its name suggests that a Streams application")
		}
	}
}

func claimAuditTopic(ctx context.Context, c *apply.Cluster) error {
	const setting = "audit.topic"
	up, _, err := listBrokers(ctx, c)
	if err != nil {
		return err
	}
	brokers, err := admin.DescribeOverrides(ctx, c.Client, admin.BrokerResource, up[:1], setting)
	if topic := brokers[up[0]].Inherited[setting]; topic != "" {
		c.Keep(topic, "the audit log")
	}
	return err
}

// serviceKeys matches the keys that each service writes.
var serviceKeys = map[string]*regexp.Regexp{
	ownedByRegistry: regexp.MustCompile(`^\{.*"keytype":`),
	ownedByConnect:  regexp.MustCompile(`^(session-key$|(connector|target-state|status-(connector|task|topic))-|\[".*",\{)`),
}

// ownerByRecord recognizes a service's topic of any name, if the caller may read it. It takes several
// requests, so it is only for topics that are about to be deleted or reshaped.
func (s *topicState) ownerByRecord(ctx context.Context, topic string) (string, error) {
	if !s.topics[topic].compacted() {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.c.Timeout)
	defer cancel()
	first, err := admin.FirstRecord(ctx, s.c.Client, topic, s.c.Timeout)
	if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return "", fmt.Errorf("cannot tell whether a service keeps its state in topic %q: %v; try again, or use moldau topic", topic, err)
	}
	for owner, keys := range serviceKeys {
		if first != nil && keys.Match(first.Key) {
			return owner, nil
		}
	}
	return "", nil
}
