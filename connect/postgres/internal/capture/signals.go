package capture

import (
	"context"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect/internal/cdc/signals"
)

// signalFromTable acts on an insert if it is into the signal table.
func (s *stream) signalFromTable(ctx context.Context, m *pglogrepl.InsertMessage) error {
	r := s.relations[m.RelationID]
	if s.Signals.Table == "" || r == nil || r.name().String() != s.Signals.Table {
		return nil
	}
	var fields [3]string
	for i, c := range m.Tuple.Columns[:min(len(fields), len(m.Tuple.Columns))] {
		fields[i] = string(c.Data)
	}
	return s.signal(ctx, signals.Message{ID: fields[0], Type: fields[1], Data: fields[2]})
}

func (s *stream) signalsFromTopic(ctx context.Context) error {
	return s.subscription.Poll(&s.position.Signals, func(m signals.Message) error { return s.signal(ctx, m) })
}

func (s *stream) signal(ctx context.Context, m signals.Message) error {
	return signals.Follow(m, s.ledger, s.logger, func() error {
		return s.query(ctx, func() error { return s.inspectAll(ctx) })
	})
}
