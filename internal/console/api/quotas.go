package api

import (
	"context"
	"maps"
	"net/http"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

func (a *API) quotaRoutes() {
	const tag = "Security"
	route(a, operation{method: http.MethodGet, path: "/quotas", id: "listQuotas", tag: tag, summary: "List quotas"}, listQuotas)
	route(a, operation{method: http.MethodPut, path: "/quotas", id: "putQuota", tag: tag, summary: "Set or remove limits of a user, a client or an address"}, putQuota)
}

type quotaList struct {
	Quotas []admin.Quota `json:"quotas" doc:"Sorted by entity."`
	Partial
}

func listQuotas(ctx context.Context, c *call, _ *struct{}) (*quotaList, error) {
	quotas, err := admin.ListQuotas(ctx, c.anyBroker(), nil)
	return &quotaList{quotas, c.partial()}, err
}

type quotaChange struct {
	Entity admin.QuotaEntity      `json:"entity" minProperties:"1" maxProperties:"2" doc:"The names of a user, a client-id or both, or of an ip. Null stands for each that has no quota of its own."`
	Limits map[string]*quotaLimit `json:"limits" minProperties:"1" maxProperties:"100" doc:"By Kafka's names, such as producer_byte_rate; null removes one. Other limits stay."`
}

// putQuota returns all limits that the entity has afterwards.
func putQuota(ctx context.Context, c *call, in *struct{ Body quotaChange }) (*admin.Quota, error) {
	entity := in.Body.Entity
	if err := in.Body.check(); err != nil {
		return nil, err
	}
	limits, err := plainLimits(in.Body.Limits)
	if err != nil {
		return nil, err
	}
	if err := admin.AlterQuota(ctx, c.anyBroker(), entity, limits); err != nil {
		return nil, err
	}
	c.await(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		q, err := findQuota(ctx, broker, entity)
		for name, want := range limits {
			if limit, set := q.Limits[name]; set != (want != nil) || set && limit != *want {
				return false, err
			}
		}
		return true, nil
	})
	return findQuota(ctx, c.anyBroker(), entity)
}

func (q *quotaChange) check() error {
	for kind, name := range q.Entity {
		if kind != "user" && kind != "client-id" && kind != "ip" {
			return statusErrorf(http.StatusUnprocessableEntity, "entity has the key %.100q; its keys are user, client-id and ip", kind)
		} else if name == nil {
			continue
		}
		if _, err := netip.ParseAddr(*name); err != nil && kind == "ip" { // Apache Kafka would look it up as a host name
			return statusErrorf(http.StatusUnprocessableEntity, "ip %.100q: it must be one IP address", *name)
		}
		if err := checkLengths("the name of the "+kind, *name); err != nil {
			return err
		}
	}
	return checkLengths("the name of a limit", slices.Collect(maps.Keys(q.Limits))...)
}

// findQuota returns the limits of exactly an entity. The result is not nil.
func findQuota(ctx context.Context, broker kmsg.Requestor, entity admin.QuotaEntity) (*admin.Quota, error) {
	quotas, err := admin.ListQuotas(ctx, broker, entity)
	for _, q := range quotas {
		if len(q.Entity) == len(entity) {
			return &q, nil
		}
	}
	return &admin.Quota{Entity: entity, Limits: map[string]float64{}}, err
}
