package rest

import (
	"context"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/registry/state"
)

// parseMemory is a request's part of budget.Memory for parsing. A request keeps the schema that it has
// brought while it parses stored ones, one at a time.
type parseMemory struct {
	ctx  context.Context
	hold *budget.Hold

	first, need int64
	refused     error
}

// reserve is a schema.Reserve for state.State.Within.
func (m *parseMemory) reserve(cost int64) error {
	if m.refused != nil {
		return m.refused
	}
	m.need = max(m.need, cost+m.first/4) // see formats.ParseCost
	if m.first == 0 {
		m.first = cost
	}
	switch err := m.hold.Resize(m.ctx, m.need); {
	case budget.IsBusy(err):
		m.refused = state.TooManyRequests.Errorf("cannot parse a schema now: %v", err)
	case m.ctx.Err() != nil:
		m.refused = m.ctx.Err()
	case err != nil:
		m.refused = state.SchemaTooLarge.Errorf("cannot parse a schema: %v", err)
	}
	return m.refused
}
