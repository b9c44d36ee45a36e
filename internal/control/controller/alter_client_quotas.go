package controller

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quota"
)

// resolveTimeout bounds the lookups of all host names in one AlterClientQuotas request.
const resolveTimeout = 10 * time.Second

// decideQuotas resolves host names first, because the loop must not wait for a name server.
func decideQuotas(ctx context.Context, c *Controller, caller Caller, req *kmsg.AlterClientQuotasRequest) (*kmsg.AlterClientQuotasResponse, *Refusal) {
	unresolved := unresolvedHosts(ctx, req)
	return decideAs(ctx, c, &operation{why: caller.why()}, func(core *Core) (*kmsg.AlterClientQuotasResponse, []metadata.Record) {
		return core.AlterClientQuotas(req, unresolved)
	})
}

// unresolvedHosts returns the names of ip entities that are neither addresses nor known hosts.
func unresolvedHosts(ctx context.Context, req *kmsg.AlterClientQuotasRequest) map[string]bool {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	unresolved := make(map[string]bool)
	for i := range req.Entries {
		entity, refusal := quotaEntity(req.Entries[i].Entity)
		host := entity.IP.Name
		if _, seen := unresolved[host]; seen || refusal != nil || host == "" {
			continue
		}
		if _, err := netip.ParseAddr(host); err != nil {
			_, err = net.DefaultResolver.LookupNetIP(ctx, "ip", host)
			unresolved[host] = err != nil
		}
	}
	return unresolved
}

// AlterClientQuotas decides on versions 0 and 1 (Java: ClientQuotaControlManager). Each entity is
// changed entirely or not at all. One that is in the request twice gets one error and no change.
func (c *Core) AlterClientQuotas(req *kmsg.AlterClientQuotasRequest, unresolved map[string]bool) (*kmsg.AlterClientQuotasResponse, []metadata.Record) {
	if !c.pending.HasSecurity() {
		return AlterClientQuotasRefused(req, refuse(kerr.UnsupportedVersion, "quotas need %s %d, the cluster has %d; run moldau cluster upgrade",
			metadata.VersionFeature, metadata.SecurityVersion, c.level())), nil
	}
	mentions := make(map[metadata.QuotaEntity]int)
	for i := range req.Entries {
		if entity, refusal := quotaEntity(req.Entries[i].Entity); refusal == nil {
			mentions[entity]++
		}
	}
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	var recs []metadata.Record
	var messages errorMessageBudget
	for i := range req.Entries {
		entry := &req.Entries[i]
		var made []metadata.Record
		entity, refusal := quotaEntity(entry.Entity)
		switch {
		case refusal != nil:
		case mentions[entity] == 0: // a duplicate that has its error already
			continue
		case mentions[entity] > 1:
			mentions[entity] = 0
			refusal = refuse(kerr.InvalidRequest, "the entity is in the request more than once")
		case unresolved[entity.IP.Name] && c.pending.Quotas().Of(entity) == nil:
			refusal = refuse(kerr.InvalidRequest, "%q is neither an IP address nor a resolvable host", entity.IP.Name)
		default:
			made, refusal = c.alterQuotas(entity, entry.Ops)
		}
		resp.Entries = append(resp.Entries, quotaResult(entry, refusal, &messages))
		if recs = append(recs, made...); len(recs) > recordsMax {
			return AlterClientQuotasRefused(req, refuseTooMany(len(recs))), nil
		}
	}
	if req.ValidateOnly {
		recs = nil
	}
	return resp, recs
}

func quotaEntity(components []kmsg.AlterClientQuotasRequestEntryEntity) (metadata.QuotaEntity, *Refusal) {
	var entity, none metadata.QuotaEntity
	for i := range components {
		c := &components[i]
		component := quota.Component(&entity, c.Type)
		switch {
		case component == nil:
			return none, refuse(kerr.InvalidRequest, "unknown entity type %q; use user, client-id or ip", c.Type)
		case c.Name != nil && *c.Name == "":
			return none, refuse(kerr.InvalidRequest, "the name of the %s is empty", c.Type)
		}
		*component = quota.Name(c.Name) // of a type that is there twice the last holds, as in Kafka
	}
	switch {
	case entity == none:
		return none, refuse(kerr.InvalidRequest, "the entity is empty; name a user, a client-id or an ip")
	case entity.IP != none.IP && entity != metadata.QuotaEntity{IP: entity.IP}:
		return none, refuse(kerr.InvalidRequest, "an ip cannot be combined with a user or a client-id")
	}
	return entity, nil
}

// alterQuotas returns the records for what ops change of one entity.
func (c *Core) alterQuotas(entity metadata.QuotaEntity, ops []kmsg.AlterClientQuotasRequestEntryOp) ([]metadata.Record, *Refusal) {
	single, duplicates := withoutDuplicates(ops, func(op *kmsg.AlterClientQuotasRequestEntryOp) string { return op.Key })
	if len(duplicates) > 0 {
		return nil, refuse(kerr.InvalidRequest, "quota %q is given more than once for the entity", duplicates[0])
	}
	current := c.pending.Quotas().Of(entity)
	var recs []metadata.Record
	for _, op := range single {
		value, isSet := current[op.Key]
		if op.Remove {
			if isSet {
				recs = append(recs, &metadata.QuotaRecord{Entity: entity, Key: op.Key})
			}
			continue
		}
		if err := quota.CheckValue(entity, op.Key, op.Value); err != nil {
			return nil, refuse(kerr.InvalidRequest, "%v", err)
		}
		if value != op.Value {
			recs = append(recs, &metadata.QuotaRecord{Entity: entity, Key: op.Key, Value: new(op.Value)})
		}
	}
	return recs, nil
}

func quotaResult(entry *kmsg.AlterClientQuotasRequestEntry, refusal *Refusal, messages *errorMessageBudget) kmsg.AlterClientQuotasResponseEntry {
	var result kmsg.AlterClientQuotasResponseEntry
	result.ErrorCode, result.ErrorMessage = messages.wire(refusal)
	for _, c := range entry.Entity {
		result.Entity = append(result.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: c.Type, Name: c.Name})
	}
	return result
}

// AlterClientQuotasRefused gives every entity of a request the same error.
func AlterClientQuotasRefused(req *kmsg.AlterClientQuotasRequest, refusal *Refusal) *kmsg.AlterClientQuotasResponse {
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	var messages errorMessageBudget
	for i := range req.Entries {
		resp.Entries = append(resp.Entries, quotaResult(&req.Entries[i], refusal, &messages))
	}
	return resp
}
