package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// ErrCannotList is the error of a broker that is too old for ListConfigResources.
var ErrCannotList = errors.New("the broker cannot list them, as Apache Kafka does from 4.1 on")

// ListConfigResources returns the sorted names of all topics, even those that the client may not
// describe, or of the groups or subscriptions that have configs.
func ListConfigResources(ctx context.Context, broker kmsg.Requestor, kind ResourceKind) ([]string, error) {
	req := kmsg.NewPtrListConfigResourcesRequest()
	req.ResourceTypes = []int8{int8(resourceKinds[kind].resourceType)}
	resp, err := req.RequestWith(ctx, broker)
	switch {
	case err != nil && strings.Contains(err.Error(), "broker is too old"): // franz-go does not export it
		err = ErrCannotList
	case err != nil:
	case resp.Version == 0 && kind != SubscriptionResource:
		err = ErrCannotList
	default:
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("listing %ss: %w", kind, err)
	}
	var names []string
	for _, r := range resp.ConfigResources {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return names, nil
}

// Overrides are the configs that are set on a resource itself.
type Overrides struct {
	Values map[string]string // "" for a sensitive one
	Types  map[string]kmsg.ConfigType
	// Sensitive names those whose value the broker does not reveal.
	Sensitive []string
	// Inherited has the values of the configs that were asked for and are not set.
	Inherited map[string]string
	// Linked is set for a topic that a link copies now.
	Linked bool
	Err    error
}

// DescribeOverrides returns the overrides of resources by name, in few requests.
func DescribeOverrides(ctx context.Context, broker kmsg.Requestor, kind ResourceKind, names []string, inherited ...string) (map[string]Overrides, error) {
	all := make(map[string]Overrides, len(names))
	for batch := range slices.Chunk(names, ConfigBatch) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range batch {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: resourceKinds[kind].resourceType, ResourceName: name})
			all[name] = Overrides{Err: errNotDescribed}
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return nil, fmt.Errorf("reading %s configs: %w", kind, err)
		}
		for _, r := range resp.Resources {
			all[r.ResourceName] = newOverrides(kind, &r, inherited)
		}
	}
	return all, nil
}

var errNotDescribed = errors.New("the broker's response lacks the configs")

func newOverrides(kind ResourceKind, r *kmsg.DescribeConfigsResponseResource, inherited []string) Overrides {
	lineage, _ := linkapi.LineageField.Get(&r.UnknownTags)
	o := Overrides{
		Values:    make(map[string]string),
		Types:     make(map[string]kmsg.ConfigType),
		Inherited: make(map[string]string),
		Linked:    lineage != nil && !lineage.Ended,
		Err:       Resource{Kind: kind, Name: r.ResourceName}.responseError(r.ErrorCode, r.ErrorMessage),
	}
	for _, c := range r.Configs {
		switch {
		case c.Source == resourceKinds[kind].own:
			o.Values[c.Name] = orZero(c.Value)
			o.Types[c.Name] = c.ConfigType
			if c.IsSensitive || c.Value == nil {
				o.Sensitive = append(o.Sensitive, c.Name)
			}
		case slices.Contains(inherited, c.Name):
			o.Inherited[c.Name] = orZero(c.Value)
		}
	}
	return o
}
