package capture

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/position"
)

// prepare checks the slot, or creates it at the first start. It returns where the stream will start,
// which is zero if that is to be exactly where the snapshot is taken, and whether the capture is new.
func (s *source) prepare(ctx context.Context, db catalog.DB) (from position.Position, fresh bool, _ error) {
	timeline, history, err := s.Server.Identify(ctx, s.position.Timeline)
	if err != nil {
		return from, false, err
	}
	if s.position.LSN != 0 {
		if err := s.resume(ctx, db, timeline, history); err != nil {
			return from, false, err
		}
	}
	s.again = false
	from, fresh = s.position, s.position.LSN == 0
	from.Timeline, from.Lost = timeline, cdc.Verdict{}
	created, err := db.EnsurePublication(ctx, &s.Capture, !fresh)
	if err == nil && fresh {
		from.LSN, err = s.begin(ctx, db, created)
	}
	if err == nil && s.Failover {
		err = db.EnsureFailover(ctx, s.Server, s.Slot)
	}
	return from, fresh, err
}

// resume checks that the stream can go on at the position, or forgets that if the config says so.
func (s *source) resume(ctx context.Context, db catalog.DB, timeline position.Timeline, history string) error {
	err := s.checkResume(ctx, db, timeline, history)
	gap, lost := errors.AsType[catalog.Gap](err)
	switch {
	case lost && s.WhenNeeded && !errors.Is(gap.Cause, catalog.ErrShortLog): // which is stored first
		s.logger.Error("changes are lost, so a new snapshot is taken", "cause", gap.Cause)
		s.afterGap = true
	case err != nil || !s.again || s.position.InSnapshot():
		return err
	}
	// A receipt of an earlier batch must not confirm the slot: it may be of another log.
	s.position, s.stored = position.Position{Signals: s.position.Signals}, new(atomic.Uint64)
	return nil
}

func (s *source) checkResume(ctx context.Context, db catalog.DB, timeline position.Timeline, history string) error {
	if cause := s.position.Lost.Err(s.address()); cause != nil {
		return catalog.Gap{Cause: cause}
	}
	switch stored := s.position.Timeline; {
	case stored.System == "" || stored == timeline:
	case stored.System != timeline.System:
		other := fmt.Errorf("the stored offset is of database cluster %s, and the server is cluster %s", stored.System, timeline.System)
		slot, err := db.Slot(ctx, s.Slot)
		if err != nil {
			return err
		}
		if slot == nil {
			return catalog.Gap{Cause: other}
		}
		return fmt.Errorf("%w, so its slot %s is not this connector's; correct database.hostname, or choose another slot.name. "+
			`If pg_upgrade has carried the slot over, remove "system" from the offset`, other, s.Slot)
	default:
		if err := s.position.CheckHistory(history); err != nil {
			return catalog.Gap{Cause: err}
		}
	}
	return db.CheckResume(ctx, s.Slot, s.position.LSN)
}

// begin returns where the stream of a new capture starts. A slot that exists may have deletes of rows
// that an earlier snapshot delivered, so the stream starts where that is.
func (s *source) begin(ctx context.Context, db catalog.DB, newPublication bool) (pglogrepl.LSN, error) {
	if s.WhenNeeded {
		if err := db.DropSlotIfLost(ctx, s.Slot); err != nil {
			return 0, err
		}
	}
	before, err := db.Slot(ctx, s.Slot)
	if err != nil {
		return 0, err
	}
	lsn, err := db.EnsureSlot(ctx, s.Slot)
	switch {
	case s.Capture.Snapshot && (before == nil || newPublication):
		return 0, err
	case newPublication && before != nil:
		return before.Confirmed + pglogrepl.LSN(before.Lag), err // earlier changes were not published
	}
	return lsn, err
}
