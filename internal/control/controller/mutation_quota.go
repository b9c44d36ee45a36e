package controller

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quota"
)

// mutations is the controller_mutation_rate of the request that is being decided (KIP-599). The
// zero value admits everything.
type mutations struct {
	client *quota.Client
	// strict is set if the client knows THROTTLING_QUOTA_EXCEEDED. Otherwise everything is admitted,
	// and the client waits afterwards.
	strict bool
	delay  time.Duration
}

// admit counts the partitions that one valid topic of the request creates or deletes. A client
// that is not in debt may mutate any number.
func (m *mutations) admit(partitions int) *Refusal {
	if m.client == nil {
		return nil
	}
	if !m.strict {
		m.delay = m.client.Charge(quota.Mutation, partitions)
		return nil
	}
	delay, ok := m.client.TryCharge(quota.Mutation, partitions)
	if ok {
		return nil
	}
	m.delay = delay
	return refuse(kerr.ThrottlingQuotaExceeded, "the client exceeds its %s; retry in %d ms", quota.Mutation.Key(), quota.Millis(delay))
}

// inLoopWithQuota is inLoop for a method that calls Core.mutations.admit. strictSince is the first
// version of the API that is rejected when the quota is used up.
func inLoopWithQuota[Req kmsg.Request, Resp any, P interface {
	*Resp
	SetThrottle(int32)
}](method func(*Core, Req) (*Resp, []metadata.Record), strictSince int16) decideFunc[Req, *Resp] {
	return func(ctx context.Context, c *Controller, caller Caller, req Req) (*Resp, *Refusal) {
		return inLoop(func(core *Core, req Req) (*Resp, []metadata.Record) {
			table := core.pending.Quotas()
			if table == nil || !caller.HasClient() {
				return method(core, req)
			}
			client := c.deps.Quotas.Client(table, caller.Principal.Name, caller.ClientID)
			core.mutations = mutations{client: client, strict: req.GetVersion() >= strictSince}
			defer func() { core.mutations = mutations{} }()
			resp, recs := method(core, req)
			c.deps.Quotas.NoteThrottle(quota.Mutation, core.mutations.delay)
			P(resp).SetThrottle(quota.Millis(core.mutations.delay))
			return resp, recs
		})(ctx, c, caller, req)
	}
}
