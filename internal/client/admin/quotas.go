package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// QuotaEntity says to whom quotas apply. Its keys are "user", "client-id" and "ip". A nil name is
// the default: each user, client id or address that has no quota of its own.
type QuotaEntity map[string]*string

// String returns a text such as "user=alice client-id=<default>".
func (e QuotaEntity) String() string {
	var parts []string
	for _, kind := range slices.Backward(slices.Sorted(maps.Keys(e))) {
		parts = append(parts, kind+"="+*cmp.Or(e[kind], new("<default>")))
	}
	return strings.Join(parts, " ")
}

// Includes reports whether e has every part of other.
func (e QuotaEntity) Includes(other QuotaEntity) bool {
	for kind, want := range other {
		name, ok := e[kind]
		if !ok || (name == nil) != (want == nil) || name != nil && *name != *want {
			return false
		}
	}
	return true
}

// Quota is the limits of one entity, by Kafka's names, such as producer_byte_rate.
type Quota struct {
	Entity QuotaEntity        `json:"entity" doc:"Names by user, client-id or ip; null stands for each that has no quota of its own."`
	Limits map[string]float64 `json:"limits" doc:"By Kafka's names, such as producer_byte_rate."`
}

// ListQuotas returns the quotas whose entities include filter, sorted by entity.
func ListQuotas(ctx context.Context, broker kmsg.Requestor, filter QuotaEntity) ([]Quota, error) {
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, broker)
	if err != nil {
		return nil, fmt.Errorf("listing quotas: %w", err)
	}
	if err := securityResponseError("listing quotas", "DescribeConfigs", resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	quotas := []Quota{}
	for _, entry := range resp.Entries {
		q := Quota{QuotaEntity{}, map[string]float64{}}
		for _, part := range entry.Entity {
			q.Entity[part.Type] = part.Name
		}
		for _, v := range entry.Values {
			q.Limits[v.Key] = v.Value
		}
		if q.Entity.Includes(filter) {
			quotas = append(quotas, q)
		}
	}
	slices.SortFunc(quotas, func(a, b Quota) int { return strings.Compare(a.Entity.String(), b.Entity.String()) })
	return quotas, nil
}

// SetQuota sets the limits of q. Other limits of its entity remain.
func SetQuota(ctx context.Context, broker kmsg.Requestor, q Quota) error {
	limits := make(map[string]*float64)
	for name, limit := range q.Limits {
		limits[name] = &limit
	}
	return AlterQuota(ctx, broker, q.Entity, limits)
}

// RemoveQuota removes the named limits of an entity, or all. It returns what they were, and fails
// if none was set.
func RemoveQuota(ctx context.Context, broker kmsg.Requestor, entity QuotaEntity, names []string) (Quota, error) {
	quotas, err := ListQuotas(ctx, broker, entity)
	if err != nil {
		return Quota{}, err
	}
	for _, q := range quotas {
		maps.DeleteFunc(q.Limits, func(name string, _ float64) bool { return len(names) > 0 && !slices.Contains(names, name) })
		if len(q.Entity) == len(entity) && len(q.Limits) > 0 {
			limits := make(map[string]*float64)
			for name := range q.Limits {
				limits[name] = nil
			}
			return q, AlterQuota(ctx, broker, q.Entity, limits)
		}
	}
	return Quota{}, fmt.Errorf("%s has no such quota; list quotas with moldau quota ls", entity)
}

// AlterQuota sets limits of an entity, and removes those that are nil.
func AlterQuota(ctx context.Context, broker kmsg.Requestor, entity QuotaEntity, limits map[string]*float64) error {
	return alterQuota(ctx, broker, entity, limits, false)
}

// ValidateQuota returns the error that AlterQuota would, and changes nothing.
func ValidateQuota(ctx context.Context, broker kmsg.Requestor, entity QuotaEntity, limits map[string]*float64) error {
	return alterQuota(ctx, broker, entity, limits, true)
}

func alterQuota(ctx context.Context, broker kmsg.Requestor, entity QuotaEntity, limits map[string]*float64, validateOnly bool) error {
	var entry kmsg.AlterClientQuotasRequestEntry
	for kind, name := range entity {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: kind, Name: name})
	}
	for _, name := range slices.Sorted(maps.Keys(limits)) {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: name, Value: orZero(limits[name]), Remove: limits[name] == nil})
	}
	req, doing := kmsg.NewPtrAlterClientQuotasRequest(), "changing the quota of "+entity.String()
	req.Entries = append(req.Entries, entry)
	req.ValidateOnly = validateOnly
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return fmt.Errorf("%s: %w", doing, err)
	}
	for _, e := range resp.Entries {
		if err := securityResponseError(doing, "AlterConfigs", e.ErrorCode, e.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}
