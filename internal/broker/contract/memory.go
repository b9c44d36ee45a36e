package contract

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/serde"
)

// Below these sizes a record and the validation of a payload take too little memory to be counted.
const (
	countedRecordBytes  = 256 << 10
	countedPayloadBytes = 2 << 10
)

// passMemory is a pass's part of budget.Memory: a decompressed record, and what validating it takes.
type passMemory struct {
	ctx  context.Context // has ended, because a pass must not wait
	hold *budget.Hold

	recordBytes    int64
	plain, metered *serde.Schema // of the last payload
	refused        error
}

func (p *pass) meter() *passMemory {
	if p.memory == nil {
		ctx, cancel := context.WithCancel(budget.WithPrincipal(context.Background(), budget.User(p.batch.User)))
		cancel()
		p.memory = &passMemory{ctx: ctx, hold: budget.Memory.Hold(ctx)}
	}
	return p.memory
}

// Reserve implements record.Visitor.
func (p *pass) Reserve(bytes int) error {
	if bytes < countedRecordBytes {
		return nil
	}
	m := p.meter()
	m.recordBytes = int64(bytes)
	return m.reserve(0)
}

func (p *pass) validate(s *serde.Schema, payload []byte) error {
	if len(payload) < countedPayloadBytes {
		return s.Validate(payload)
	}
	m := p.meter()
	if m.plain != s {
		m.plain, m.metered = s, s.Within(m.reserve)
	}
	return m.metered.Validate(payload)
}

func (m *passMemory) reserve(validationBytes int64) error {
	if m.refused == nil {
		m.refused = m.hold.Resize(m.ctx, m.recordBytes+validationBytes)
	}
	return m.refused
}

// refusal returns the error for a batch that could not be checked for lack of memory, or nil.
func (m *passMemory) refusal() *record.Error {
	switch {
	case m.refused == nil:
		return nil
	case m.refused == m.ctx.Err() || budget.IsBusy(m.refused):
		// Every client retries this code, and knows from it that nothing was written.
		return &record.Error{Code: kerr.NotEnoughReplicas, Message: "the broker has no memory free to check the schema contract; try again"}
	}
	return &record.Error{Code: kerr.MessageTooLarge, Message: "a record is too large to check against the schema contract: " + m.refused.Error()}
}
