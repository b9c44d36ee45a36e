package capture

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// inheritedEventsMax bounds the events that are listed to find Debezium's place in a transaction.
const inheritedEventsMax = 10_000

// A handover is the last row that Debezium has delivered, in a transaction that its GTIDs lack.
type handover struct {
	position.Inherited
	offset int64 // of the row's event; 0 if that was not found
}

// findHandover looks up the event that Debezium's offset counts to. Debezium gets MariaDB's annotations
// only with include.query. The events of a compressed transaction all have one offset, so none is found there.
func (s *stream) findHandover(ctx context.Context, at position.Inherited) (*handover, error) {
	h := &handover{Inherited: at}
	if at.Events < 0 || at.Events > inheritedEventsMax {
		return h, nil
	}
	events, err := s.db.Strings(ctx, "SHOW BINLOG EVENTS IN ? FROM ? LIMIT ?", at.File, at.Begin, 2*at.Events+1)
	if connect.IsRetriable(err) { // any other says that this server has no such place
		return nil, err
	}
	events = slices.DeleteFunc(events, func(e []string) bool { return e[2] == "Annotate_rows" && !s.IncludeQuery })
	if n := int(at.Events); n < len(events) && endsAt(events[n][2], at.Rows) && events[n][1] != events[0][1] {
		h.offset, _ = strconv.ParseInt(events[n][1], 10, 64)
	}
	return h, nil
}

var rowsEvent = regexp.MustCompile(`^(Write|Update|Delete)_rows`)

// endsAt reports whether an offset can count to an event of a type. That of an END record counts to the commit, and has no row.
func endsAt(eventType string, rows int64) bool {
	return rowsEvent.MatchString(eventType) || eventType == "Xid" && rows == 0
}

// inherit gives the stream's first transaction the handover, if that is in it.
func (s *stream) inherit() {
	if h := s.handover; h.offset > 0 && s.tx.File == h.File && s.tx.Begin == h.Begin {
		s.tx.handover = h
	} else {
		s.logger.Warn("Debezium's place within its last transaction was not found, so the events of that are written again", "gtid", s.tx.origin.gtid)
	}
	s.handover, s.position.Inherited = nil, position.Inherited{}
}

// deliveredByDebezium reports whether the current row is up to the handover. A row that removes a key has
// several records with the same offset, of which only the first may be written, so the last such row is repeated.
func (t *transaction) deliveredByDebezium(before, after cdc.Row) bool {
	if t.handover == nil {
		return false
	}
	e := t.rows.event
	order := cmp.Or(cmp.Compare(e.Offset, t.handover.offset), cmp.Compare(int64(t.rows.index), t.handover.Rows))
	return order < 0 || order == 0 && !t.rows.relation.layout.events.Removes(e.Op, before, after)
}
