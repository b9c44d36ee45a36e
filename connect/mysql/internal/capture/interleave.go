package capture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/mysql/internal/position"
)

// holdMax is how long a chunk waits for its watermark while the log is idle.
const holdMax = 30 * time.Second

// A heldChunk has rows of an incremental snapshot, and waits for its place among the changes. Placing
// it takes no lock and no write to the database.
//
// It is read in a view that has every transaction that was delivered, and is delivered once the stream
// has passed every transaction that the view may have. A row that changes in between is left out, because
// the change has all of it, and DDL on the table voids the chunk. So each row that remains is exactly as
// the log has it at that place, also if the server fails and a replica lacks its last transactions.
type heldChunk struct {
	*layout
	job    *ledger.Job // the chunk is void if the table has another by now
	high   position.Set
	readAt time.Time
	// missing has the keys that were looked up in vain, and found the rows.
	missing, found []cdc.Row
	// superseded has the identity of each of those, and says whether a change has had it.
	superseded map[identity]bool
	size       int
	step       ledger.Step
}

// An identity names a row by its primary key, or else by the key of its events, which need not be unique.
type identity struct{ primary, key string }

func (l *layout) rowIdentity(row cdc.Row) (id identity) {
	if l.primary == nil {
		return l.keyIdentity(row)
	}
	for _, i := range l.primary {
		id.primary += strconv.Quote(row[i].Text)
	}
	return id
}

func (l *layout) keyIdentity(row cdc.Row) identity { return identity{key: l.events.Identity(row)} }

// precede is called before the events for a change.
func (s *stream) precede(r *relation, before, after cdc.Row) error {
	if h := s.held; h != nil && h.name == r.name {
		h.supersede(r.layout, before)
		h.supersede(r.layout, after)
	}
	if r.noticed {
		return nil
	}
	r.noticed = true
	if err := s.Secrecy.CheckLogged(r.layout.names(), r.current, s.tables.Get(r.name).Hidden); err != nil {
		return err
	}
	return s.notice(r.layout)
}

func (h *heldChunk) supersede(l *layout, row cdc.Row) {
	if row == nil {
		return
	}
	for _, id := range []identity{l.rowIdentity(row), l.keyIdentity(row)} {
		if _, held := h.superseded[id]; held {
			h.superseded[id] = true
		}
	}
}

// advanceSnapshots looks for added tables and reads a chunk, if either is due.
func (s *stream) advanceSnapshots(ctx context.Context) error {
	if err := s.advanceListing(ctx); err != nil {
		return err
	}
	if h := s.held; h != nil && (h.job != s.tables.Get(h.name).Job || s.log.Idle() && time.Since(h.readAt) > holdMax) {
		s.held = nil
	}
	maps.DeleteFunc(s.attempts, func(name cdc.Name, _ *attempt) bool { return s.tables.Get(name).Job == nil })
	name, found := s.nextTable(time.Now())
	if !found {
		return nil
	}
	if s.attempts[name] == nil {
		s.attempts[name] = &attempt{}
	}
	a, start := s.attempts[name], time.Now()
	held, obstacle := s.readChunk(ctx, name, a)
	if err := s.db.Exec(ctx, endChunk...); err != nil {
		return cmp.Or(obstacle, err)
	}
	if obstacle != nil {
		return s.obstruct(name, obstacle, time.Since(start))
	}
	a.pace.Succeed()
	s.held = held
	return nil
}

func (s *stream) obstruct(name cdc.Name, obstacle error, taken time.Duration) error {
	switch t := s.tables.Get(name); {
	case errors.Is(obstacle, errNoTable): // a view or a sequence has been renamed
		s.tables.Stage(name, t.Leave())
	case errors.Is(obstacle, errNoKey) && strings.HasPrefix(t.Job.Reason, ledger.Requested):
		s.logger.Error("a snapshot is refused", "table", name.String(), "error", obstacle)
		s.tables.Stage(name, t.With(t.Cancel().Refuse(obstacle.Error())))
	case errors.Is(obstacle, errNoKey) && s.Automatic:
		return fmt.Errorf("table %s must be read again (%s), but %w; to go on without that, exclude the table or set incremental.snapshot.automatic=false",
			name, t.Job.Reason, obstacle)
	default:
		s.tables.Postpone(name, &s.attempts[name].pace, taken, obstacle, s.logger)
	}
	return nil
}

// nextTable returns the table that a chunk can be read of at the given time. None is read while the
// stream leaves out changes that the first snapshot or an earlier piece contains.
func (s *stream) nextTable(at time.Time) (cdc.Name, bool) {
	if s.held != nil || len(s.position.Parts) > 0 || len(s.position.Pieces) > 0 {
		return cdc.Name{}, false
	}
	return s.tables.Next(func(name cdc.Name) bool { return s.attempts[name] == nil || s.attempts[name].pace.Due(at) })
}

// patience returns how long the stream waits for changes before it turns to a snapshot again.
func (s *stream) patience() time.Duration {
	if _, soon := s.nextTable(time.Now().Add(pollWait)); soon {
		return ledger.PauseMin
	}
	return pollWait
}

// reached reports whether the stream has come to the place of a chunk. It must be between transactions.
func (s *stream) reached() bool { return s.held != nil && s.position.GTIDs.Contains(s.held.high) }

// release delivers the chunk. If a truncation is due, it delivers that instead, which also removes
// the rows that the chunk would leave out.
func (s *stream) release() error {
	h := s.held
	s.held = nil
	if s.tables.Get(h.name).Job != h.job {
		return nil
	}
	if err := s.notice(h.layout); err != nil {
		return err
	}
	mark := s.position.Mark.Advance(s.log.Mark())
	source := s.sourceBlock(h.name, origin{time: h.readAt, marker: cdc.Incremental, file: mark.File, offset: mark.Offset})
	switch t := s.tables.Get(h.name); {
	case t.Job != h.job: // the chunk's columns have called for a new start
	case t.Job.Truncate && h.step.Keys == 0:
		s.records = append(s.records, h.events.Truncate(source))
		s.tables.Stage(h.name, t.With(t.Truncated()))
	default:
		found, err := h.findings()
		if err != nil {
			return fmt.Errorf("reading table %s (%s): %w", h.name, h.job.Reason, err)
		}
		s.records = h.events.Found(s.records, found, source)
		s.tables.Stage(h.name, t.With(t.Advance(h.step)))
	}
	if s.tables.Get(h.name).Job == nil {
		s.logger.Info("a table's snapshot is read", "table", h.name.String(), "reason", h.job.Reason)
	}
	return nil
}

// findings puts missing keys first, because a copy may take one for the key of a row that is spelt otherwise.
func (h *heldChunk) findings() (all []cdc.Finding, _ error) {
	for i, row := range slices.Concat(h.missing, h.found) {
		missing := i < len(h.missing)
		if missing && h.superseded[h.keyIdentity(row)] || !missing && h.superseded[h.rowIdentity(row)] {
			continue
		}
		image, err := h.events.Image(row)
		if err != nil {
			return nil, err
		}
		all = append(all, cdc.Finding{Image: image, Missing: missing})
	}
	return all, nil
}
