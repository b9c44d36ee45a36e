package capture

import (
	"context"
	"errors"
	"time"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// visibleWait is how long a poll waits for a transaction to become visible before it reconnects.
const visibleWait = 10 * time.Second

var errInvisible = errors.New("the transaction is not visible yet; its commit may be waiting for a synchronous standby")

// complete reads from the table the unchanged values of row for which no placeholder can stand.
//
// The table can be ahead of the stream. A value that is too new is harmless to a copy, because the
// change that wrote it is yet to come. So is a row that is gone, because its deletion is.
func (s *stream) complete(ctx context.Context, r *relation, row cdc.Row, wanted []int) error {
	lookup := catalog.Lookup{Table: r.RelationID, Columns: r.columns, Wanted: wanted}
	known := true
	for _, i := range r.identifying() {
		lookup.Keys, lookup.Key = append(lookup.Keys, i), append(lookup.Key, []byte(row[i].Text))
		known = known && row[i].State == cdc.Present
	}
	var values map[int][]byte
	if known && lookup.Keys != nil {
		err := s.query(ctx, func() (err error) {
			if err = s.awaitVisible(ctx); err == nil {
				values, err = s.db.Reread(ctx, lookup)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	for _, i := range wanted {
		switch text, found := values[i]; {
		case !found:
			row[i].State = cdc.Unavailable
		case text == nil:
			row[i].State = cdc.Null
		default:
			row[i] = cdc.Cell{Text: string(text)}
			s.size += len(text)
		}
	}
	return nil
}

// identifying returns the columns to find a row by. The identity of a partitioned table can be FULL,
// and so include the very values that a partition with another identity has left out.
func (r *relation) identifying() (places []int) {
	for i, c := range r.Columns {
		if catalog.InIdentity(c) {
			places = append(places, i)
		}
	}
	if len(places) == len(r.Columns) && r.events.KeyColumns() != nil && !r.events.CustomKey() {
		return r.events.KeyColumns()
	}
	return places
}

// awaitVisible waits until queries see the transaction that is being received. Until then they
// would find the row as it was before, or not at all.
func (s *stream) awaitVisible(ctx context.Context) error {
	for deadline := time.Now().Add(visibleWait); s.visible != s.commit; {
		visible, err := s.db.Visible(ctx, uint32(s.origin.Transaction))
		switch {
		case err != nil:
			return err
		case visible:
			s.visible = s.commit
		case time.Now().After(deadline):
			return errInvisible
		default:
			time.Sleep(10 * time.Millisecond)
		}
	}
	return nil
}
