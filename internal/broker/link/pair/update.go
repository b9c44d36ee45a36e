package pair

import (
	"context"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// updatePartitionsMax bounds the partitions of the topics in one request to the controller, unless one
// topic has more.
const updatePartitionsMax = 5000

// A Change edits next, which is a copy of t.Link, and reports whether it is to be committed. It is called
// again if the topic has changed meanwhile, perhaps by the very commit that it asked for.
type Change func(t *metadata.Topic, next *metadata.LinkedTopic) bool

// Update commits a change of each topic that still exists, and returns once Image has the result. Up to
// updatePartitionsMax partitions are changed at once.
func (e *Env) Update(ctx context.Context, topics []ids.TopicID, change Change) error {
	for len(topics) > 0 {
		recs, rest := changes(e.Image(), topics, change)
		if len(recs) == 0 {
			return nil
		}
		err := e.Controller.CommitLinkedTopics(ctx, recs)
		if err != nil && !controller.IsOutdated(err) {
			return err
		}
		if err == nil {
			topics = rest
		}
		if err := e.CatchUp(ctx); err != nil {
			return fmt.Errorf("reading the metadata: %w", err)
		}
	}
	return nil
}

func changes(img *metadata.Image, topics []ids.TopicID, change Change) (recs []metadata.LinkedTopicRecord, rest []ids.TopicID) {
	partitions := 0
	for i, id := range topics {
		if partitions >= updatePartitionsMax {
			return recs, topics[i:]
		}
		t, ok := img.TopicByID(id)
		if !ok {
			continue
		}
		next := t.NextLink()
		if !change(t, next) {
			continue
		}
		if t.Link == nil || next.State != t.Link.State {
			next.SinceMs = time.Now().UnixMilli()
		}
		if next.State != metadata.LinkStopped {
			next.Cause = ""
		}
		recs = append(recs, metadata.LinkedTopicRecord{TopicID: id, Link: *next})
		partitions += len(next.Partitions)
	}
	return recs, nil
}

// Stop stops the copy of a topic until an operator has dealt with the cause.
func (p *Pair) Stop(ctx context.Context, topic ids.TopicID, cause string) error {
	name := ""
	err := p.Update(ctx, []ids.TopicID{topic}, func(t *metadata.Topic, next *metadata.LinkedTopic) bool {
		if t.Link == nil || !next.State.Copies() {
			return false
		}
		name = t.Name
		next.State = metadata.LinkStopped
		next.Cause = cause
		return true
	})
	if err == nil && name != "" {
		p.Logger.Error("a linked topic has stopped; run moldau link status", "topic", name, "cause", cause)
	}
	return err
}

// Notes returns what SetNotes has stored. The caller must not change the map.
func (p *Pair) Notes() map[string]string { return p.Image().Config(metadata.LinkNotes(p.Name)) }

// SetNotes stores notes for as long as the link exists, and removes those that are nil.
func (p *Pair) SetNotes(ctx context.Context, notes map[string]*string) error {
	if len(notes) == 0 {
		return nil
	}
	if err := p.Controller.CommitLinkNotes(ctx, p.Name, notes); err != nil {
		return err
	}
	return p.CatchUp(ctx)
}
