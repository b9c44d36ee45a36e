package sqlsink

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect"
)

// A target says that records of one kind go to a table.
type target struct {
	// Table is quoted, and the same for all names of one table.
	Table string `json:"table"`
	// Asked is the name that the records asked for, before it was folded.
	Asked  string      `json:"asked"`
	Event  bool        `json:"event,omitempty"`
	Source sourceTable `json:"source,omitzero"`
}

// A feed is a target with the topic that it is written from.
type feed struct {
	topic string
	target
}

// A route is all that decides a record's target.
type route struct {
	connect.TopicPartition
	destination
	event bool
}

// destination returns that of the record in s.row.
func (s *sink) destination(r *connect.Record) destination {
	return destination{topic: r.Topic, source: s.row.source}
}

func (c *catalog) targetOf(name tableName, to destination) target {
	return target{Table: c.db.tableID(name), Asked: c.dialect.quoteTable(to.fill(c.tableFormat)), Source: to.source}
}

// admit returns the target of the record in s.row, or an error if writing there would mix up or
// hide something.
func (s *sink) admit(ctx context.Context, r *connect.Record) (*target, error) {
	way := route{TopicPartition: r.Origin.TopicPartition, destination: s.destination(r), event: s.row.event}
	if t := s.routes[way]; t != nil && s.row.op != opTruncate {
		return t, nil
	}
	name, err := s.tableAt(way.destination)
	if err != nil {
		return nil, err
	}
	t := new(s.targetOf(name, way.destination))
	t.Event = way.event
	if err := s.checkFeed(ctx, feed{topic: way.Topic, target: *t}); err != nil {
		return nil, err
	}
	if err := s.checkBeginning(ctx, r, name); err != nil {
		return nil, err
	}
	if len(s.routes) >= routesMax {
		clear(s.routes)
	}
	s.routes[way] = t
	s.newRoutes = true
	return t, nil
}

// routesMax bounds the memory of a task whose records are routed to ever new tables.
const routesMax = 100_000

func (s *sink) checkFeed(ctx context.Context, f feed) error {
	if s.feeds == nil || s.row.op == opTruncate {
		if err := s.loadFeeds(ctx); err != nil {
			return err
		}
	}
	for other := range s.feeds {
		if err := checkFold(f.target, other.target); err != nil {
			return err
		}
		if s.row.op != opTruncate {
			continue
		}
		if err := checkTruncation(f, other, s.ordered(f.topic)); err != nil {
			return err
		}
	}
	s.feeds[f] = true
	return nil
}

// loadFeeds adds the targets that any task of the connector has stored.
func (s *sink) loadFeeds(ctx context.Context) error {
	rows, err := s.offsets.all(ctx, s.db)
	if err != nil {
		return err
	}
	if s.feeds == nil {
		s.feeds = map[feed]bool{}
	}
	for _, f := range feedsOf(rows) {
		s.feeds[f] = true
	}
	return nil
}

func feedsOf(rows []offsetsRow) (feeds []feed) {
	for _, row := range rows {
		for _, t := range row.state.movedTo(row.next).Targets {
			feeds = append(feeds, feed{topic: row.Topic, target: t})
		}
	}
	return feeds
}

// recheckFeeds finds two tasks that began to write to one table at the same time: the one that
// commits later sees the other.
func (s *sink) recheckFeeds(ctx context.Context) error {
	if err := s.loadFeeds(ctx); err != nil {
		return err
	}
	byTable := map[string]target{}
	for f := range s.feeds {
		if err := checkFold(f.target, byTable[f.Table]); err != nil {
			return err
		}
		byTable[f.Table] = f.target
	}
	s.feeds, s.newRoutes = nil, false
	return nil
}

// checkFold returns an error if two different names have become that of one table.
func checkFold(a, b target) error {
	if a.Table != b.Table || a.Asked == b.Asked {
		return nil
	}
	return fmt.Errorf("the names %s and %s both become table %s, which would mix their rows; with a RegexRouter, give one topic another name, "+
		"or both the same; if the name has only changed, %s", min(a.Asked, b.Asked), max(a.Asked, b.Asked), a.Table, resetAdvice)
}

// checkTruncation returns an error if a truncation of one feed would take rows or events of another.
func checkTruncation(f, other feed, byPosition bool) error {
	sameTopic, sameSource := f.topic == other.topic, f.Source == other.Source
	switch {
	case f.Table == other.Table && !(sameTopic && sameSource):
		return fmt.Errorf("the truncation of %s would also delete what table %s has of %s from topic %q; "+
			"give each source its own table, or delete these rows yourself and drop the event with a Filter transform", f.Source, f.Table, other.Source, other.topic)
	case byPosition && sameTopic && !sameSource:
		return unordered(f.topic, fmt.Errorf("the topic has the events of both %s and %s", f.Source, other.Source))
	}
	return nil
}

// checkNew returns an error if a table that is about to be created has existed before.
func (s *sink) checkNew(ctx context.Context, name tableName) error {
	rows, err := s.offsets.all(ctx, s.db)
	if err != nil {
		return err
	}
	id := s.db.tableID(name)
	if !slices.ContainsFunc(feedsOf(rows), func(f feed) bool { return f.Table == id }) {
		return nil
	}
	if t, err := s.db.describe(ctx, name); t != nil || err != nil { // another task has just created it
		return err
	}
	return fmt.Errorf("table %s is gone with the records that were written to it; to write those that the topic still has, %s; "+
		"to go on without them, create the table yourself", id, resetAdvice)
}
