package capture

import (
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/signals"
)

// signalFromTable acts on an inserted row if it is in the signal table.
func (s *stream) signalFromTable(l *layout, row cdc.Row) error {
	if s.Signals.Table == "" || l.name.String() != s.Signals.Table {
		return nil
	}
	var fields [3]string
	columns, err := s.Types.Describe(l.columns[:min(len(fields), len(l.columns))])
	if err != nil {
		return err
	}
	for i, c := range columns {
		text, _ := c.Map(cdc.Form{Text: true}).Parse(row[i].Text) // a signal that this garbles is refused
		fields[i], _ = text.(string)
	}
	return s.signal(signals.Message{ID: fields[0], Type: fields[1], Data: fields[2]})
}

// signalsFromTopic waits until the stream knows the tables that there were when it was opened.
func (s *stream) signalsFromTopic() error {
	if !s.listing.current {
		return nil
	}
	return s.subscription.Poll(&s.position.Signals, s.signal)
}

func (s *stream) signal(m signals.Message) error {
	s.moved = true
	return signals.Follow(m, s.tables, s.logger, func() error {
		s.addListed()
		return nil
	})
}
