package capture

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
)

// newTable returns what makes the events of a table with the given columns, whose types it resolves.
// It fails if the table's rows would share keys, or share a topic with those of another table.
func (c *Config) newTable(ctx context.Context, db catalog.DB, table catalog.Table, columns []catalog.Column) (*event.Table, error) {
	if err := db.ResolveTypes(ctx, columns); err != nil {
		return nil, err
	}
	events, err := event.NewTable(&c.Events, table.Schema, table.Name, columns)
	if err != nil {
		return nil, err
	}
	if err := c.checkKey(ctx, db, table.OID, events); err != nil {
		return nil, err
	}
	return events, c.checkTopic(ctx, db, table)
}

// checkKey fails if replication leaves out a part of the primary key. A column can also be missing
// because it is newer than the change, and then the key was whole at the time.
func (c *Config) checkKey(ctx context.Context, db catalog.DB, oid uint32, events *event.Table) error {
	found, err := db.Definitions(ctx, oid)
	if err != nil || len(found) == 0 {
		return err
	}
	missing := events.MissingFromKey(found[0])
	if missing == nil {
		return nil
	}
	published, err := db.Tables(ctx, c.Publication)
	if err != nil {
		return err
	}
	var listed []string
	if i := slices.IndexFunc(published, func(t catalog.Table) bool { return t.OID == oid }); i >= 0 {
		listed = published[i].Published
	}
	for _, column := range missing {
		if found[0].IsGenerated(column) || listed != nil && !slices.Contains(listed, column) {
			return fmt.Errorf("%w. Then delete the connector's offsets, to take a new snapshot", event.CutKey(found[0], column))
		}
	}
	return nil
}

// checkTopic fails if another table that is captured has the same topic.
func (c *Config) checkTopic(ctx context.Context, db catalog.DB, table catalog.Table) error {
	pattern, ambiguous := c.Events.SameTopicPattern(table.Schema, table.Name)
	if !ambiguous {
		return nil
	}
	similar, err := db.Named(ctx, pattern)
	if err != nil {
		return err
	}
	topic := c.Events.Topic(table.Schema, table.Name)
	isRival := func(t catalog.Table) bool {
		sameTable := t.OID == table.OID || t.Schema == table.Schema && t.Name == table.Name
		return !sameTable && c.Includes(t.Schema, t.Name) && c.Events.Topic(t.Schema, t.Name) == topic
	}
	if !slices.ContainsFunc(similar, isRival) {
		return nil
	}
	published, err := db.Tables(ctx, c.Publication)
	if i := slices.IndexFunc(published, isRival); i >= 0 {
		return event.SharedTopic(table, published[i], topic)
	}
	return err
}
