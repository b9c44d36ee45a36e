package api

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

func (a *API) configRoutes() {
	route(a, operation{method: http.MethodGet, path: "/topics/{topic}/configs", id: "getTopicConfigs", tag: "Topics", summary: "List a topic's configs"}, getTopicConfigs)
	route(a, operation{method: http.MethodPatch, path: "/topics/{topic}/configs", id: "alterTopicConfigs", tag: "Topics", summary: "Set or unset configs of a topic"}, alterTopicConfigs)
	route(a, operation{method: http.MethodGet, path: "/brokers/{id}/configs", id: "getBrokerConfigs", tag: "Cluster", summary: "List a broker's configs"}, getBrokerConfigs)
	route(a, operation{method: http.MethodPatch, path: "/brokers/{id}/configs", id: "alterBrokerConfigs", tag: "Cluster", summary: "Set or unset dynamic configs of a broker"}, alterBrokerConfigs)
	route(a, operation{method: http.MethodGet, path: "/queues/{queue}/configs", id: "getQueueConfigs", tag: "Queues", summary: "List a queue's configs; it need not exist yet"}, getQueueConfigs)
	route(a, operation{method: http.MethodPatch, path: "/queues/{queue}/configs", id: "alterQueueConfigs", tag: "Queues", summary: "Set or unset configs of a queue; it need not exist yet"}, alterQueueConfigs)
}

type configList struct {
	Configs []admin.DocumentedConfig `json:"configs" doc:"Those in effect, sorted by name. A sensitive one has no value."`
}

type configChanges struct {
	Configs configValues `json:"configs" minProperties:"1" maxProperties:"1000" doc:"New values by name; null unsets one. All are applied or none, and other configs stay."`
}

func getTopicConfigs(ctx context.Context, c *call, in *InTopic) (*configList, error) {
	return readConfigs(ctx, c.anyBroker(), admin.Resource{Kind: admin.TopicResource, Name: in.Topic})
}

func alterTopicConfigs(ctx context.Context, c *call, in *struct {
	InTopic
	Body configChanges
}) (*configList, error) {
	return alterConfigs(ctx, c, c.anyBroker(), admin.Resource{Kind: admin.TopicResource, Name: in.Topic}, in.Body.Configs)
}

func getQueueConfigs(ctx context.Context, c *call, in *InQueue) (*configList, error) {
	return readConfigs(ctx, c.anyBroker(), admin.Resource{Kind: admin.GroupResource, Name: in.Queue})
}

func alterQueueConfigs(ctx context.Context, c *call, in *struct {
	InQueue
	Body configChanges
}) (*configList, error) {
	return alterConfigs(ctx, c, c.anyBroker(), admin.Resource{Kind: admin.GroupResource, Name: in.Queue}, in.Body.Configs)
}

// InBroker is embedded in the input of a route below /brokers/{id}.
type InBroker struct {
	ID int32 `path:"id" minimum:"0" maximum:"2147483647" doc:"The broker's node.id."`
}

func (in *InBroker) locate(c *call) (kmsg.Requestor, admin.Resource, error) {
	r, s := admin.Resource{Kind: admin.BrokerResource, Name: strconv.Itoa(int(in.ID))}, c.surveyed.Load()
	if why, down := s.down[in.ID]; down {
		return nil, r, statusErrorf(http.StatusServiceUnavailable, "%s", why)
	} else if !slices.Contains(s.up, in.ID) {
		return nil, r, statusErrorf(http.StatusNotFound, "broker %d is not registered", in.ID)
	}
	return c.broker(in.ID), r, nil
}

func getBrokerConfigs(ctx context.Context, c *call, in *InBroker) (*configList, error) {
	broker, r, err := in.locate(c)
	if err != nil {
		return nil, err
	}
	return readConfigs(ctx, broker, r)
}

func alterBrokerConfigs(ctx context.Context, c *call, in *struct {
	InBroker
	Body configChanges
}) (*configList, error) {
	broker, r, err := in.locate(c)
	if err != nil {
		return nil, err
	}
	return alterConfigs(ctx, c, broker, r, in.Body.Configs)
}

func readConfigs(ctx context.Context, broker kmsg.Requestor, r admin.Resource) (*configList, error) {
	configs, err := admin.DocumentConfigs(ctx, broker, r)
	if r.Kind == admin.GroupResource {
		configs = slices.DeleteFunc(configs, func(c admin.DocumentedConfig) bool { return !admin.IsQueueConfig(c.Name) })
	}
	for i := range configs { // brokers mark Moldau's own topic configs only to keep MirrorMaker from copying them
		configs[i].ReadOnly = configs[i].ReadOnly && r.Kind != admin.TopicResource
	}
	return &configList{configs}, err
}

// alterConfigs changes configs of a resource that broker can describe, and returns all of them.
func alterConfigs(ctx context.Context, c *call, broker kmsg.Requestor, r admin.Resource, given configValues) (*configList, error) {
	values, err := given.plain()
	if err != nil {
		return nil, err
	}
	before, err := readConfigs(ctx, broker, r)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		// A broker judges the names that are set, but ignores a misspelled one that is unset.
		if before.find(name) == nil && (values[name] == nil || r.Kind == admin.GroupResource) {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "%s has no config %q", r, name)
		}
	}
	if err := admin.AlterConfigs(ctx, c.client, r, values, false); err != nil {
		return nil, before.withoutSecrets(err, values)
	}
	c.await(ctx, func(ctx context.Context, other kmsg.Requestor) (bool, error) {
		if r.OnBroker() {
			other = broker
		}
		now, err := readConfigs(ctx, other, r)
		return now.shows(values, before), err
	})
	return readConfigs(ctx, broker, r)
}

func (l *configList) find(name string) *admin.DocumentedConfig {
	if i := slices.IndexFunc(l.Configs, func(c admin.DocumentedConfig) bool { return c.Name == name }); i >= 0 {
		return &l.Configs[i]
	}
	return nil
}

// shows reports whether l reflects a change. A broker may normalize a value, so any other than the
// one before will do.
func (l *configList) shows(values map[string]*string, before *configList) bool {
	for name, want := range values {
		now, old := l.find(name), before.find(name)
		switch {
		case now == nil:
		case now.Own != (want != nil):
			return false
		case want != nil && now.Value != nil && *now.Value != *want && old != nil && old.Own && old.Value != nil && *old.Value == *now.Value:
			return false
		}
	}
	return true
}

// withoutSecrets replaces a broker's message if it quotes a value that is sensitive, or that may be
// because the broker does not list its config.
func (l *configList) withoutSecrets(err error, values map[string]*string) error {
	for name, value := range values {
		config := l.find(name)
		secret := config != nil && config.Sensitive || config == nil && strings.HasPrefix(name, "listener.name.")
		if secret && value != nil && *value != "" && strings.Contains(err.Error(), *value) {
			return statusErrorf(toStatusError(err).Code, "the change was rejected (%s); the broker's message is withheld, because it quotes the value of %s", admin.ErrorName(err), name)
		}
	}
	return err
}

func checkConfigLengths(values map[string]*string) error {
	for name, value := range values {
		if err := checkLengths("the name of a config", name); err != nil {
			return err
		}
		if value == nil {
			continue
		}
		if err := checkLengths("the value of "+name, *value); err != nil {
			return err
		}
	}
	return nil
}
