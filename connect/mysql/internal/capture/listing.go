package capture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/connect/mysql/internal/tracked"
)

const (
	added = "the table was added"
	// listShare is the inverse of the largest share of the stream's time that goes to listings.
	listShare = 50
)

// A listing finds the tables that have come without a statement in the log: by a change of the config
// or of grants, or with sql_log_bin off.
type listing struct {
	// unknown has the tables that the catalog has and the ledger lacks. They count as added once the
	// stream has passed high, unless a statement has accounted for them by then.
	unknown []cdc.Name
	high    position.Set
	next    time.Time
	// current says that the ledger has no gaps from before the stream was opened.
	current bool
}

// followConfig compares the ledger with the config, which may have changed since the task last ran.
func (s *stream) followConfig(ctx context.Context) error {
	for _, name := range s.tables.Names() {
		switch t := s.tables.Get(name); {
		case !s.Includes(name):
			s.leave(name, "it was taken out of the config")
		case t.State == tracked.Live && t.Shape.Columns != nil:
			shape := s.shape(name, t.Shape.Columns)
			if slices.Equal(shape.Key, t.Shape.Key) {
				shape.KeyForm = t.Shape.KeyForm
			}
			now, change := t.Sent(shape)
			now.Altered = t.Altered
			s.repair(name, s.withHidden(name, now), change)
		}
	}
	if err := s.list(ctx); err != nil {
		return err
	}
	if !s.position.Tracked { // without a snapshot, or after Debezium, the topics are taken to be complete
		for _, name := range s.listing.unknown {
			s.tables.Stage(name, tracked.Table{State: tracked.Live, Accepted: true, Work: s.tables.Get(name).Work})
		}
		s.listing.unknown, s.position.Tracked = nil, true
	}
	s.listing.current = len(s.listing.unknown) == 0
	return nil
}

func (s *stream) list(ctx context.Context) error {
	start := time.Now()
	tables, err := s.db.Tables(ctx, func(name cdc.Name) bool { return !s.tables.Get(name).Captured() && s.Includes(name) })
	if err != nil {
		return fmt.Errorf("listing the tables: %w", err)
	}
	s.listing.unknown = nil
	for _, t := range tables {
		s.listing.unknown = append(s.listing.unknown, t.Name)
	}
	s.listing.high, err = s.db.HighWatermark(ctx)
	s.listing.next = time.Now().Add(max(s.StatusInterval, listShare*time.Since(start)))
	return err
}

// advanceListing adds the listed tables, and lists the tables again, when either is due.
func (s *stream) advanceListing(ctx context.Context) error {
	reached := s.position.GTIDs.Contains(s.listing.high)
	if reached {
		s.addListed()
	}
	// If the log is idle before high, that has a transaction which may never commit.
	if (reached || s.log.Idle()) && !time.Now().Before(s.listing.next) {
		return s.list(ctx)
	}
	return nil
}

func (s *stream) addListed() {
	for _, name := range s.listing.unknown {
		if t := s.tables.Get(name); !t.Captured() {
			t, change := t.Arrive(added)
			s.repair(name, t, change)
		}
	}
	s.listing.unknown, s.listing.current = nil, true
}
