package link

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// followPatience is how long partitions, configs and start offsets may take to follow the source.
const followPatience = 40 * time.Second

var errFollowing = errors.New("a topic may not have followed its source yet")

// compareShapes compares the partition counts, configs and start offsets of the topics that are still read-only. A
// difference counts only if it lasts.
func (v *verification) compareShapes(ctx context.Context) error {
	v.deadline = time.Now().Add(min(followPatience, v.timeout()))
	err := v.poll(ctx, func() error {
		if err := v.describe(ctx); err != nil {
			return err
		}
		return v.compareShapesOnce(ctx)
	})
	if errors.Is(err, errFollowing) {
		return ctx.Err()
	}
	return err
}

func (v *verification) compareShapesOnce(ctx context.Context) (following error) {
	var partitions []ids.TopicPartition
	for _, t := range v.topics {
		for i := range t.partitions {
			partitions = append(partitions, t.target(i))
		}
	}
	starts := pair.ListOffsets(ctx, v.pair.Target, partitions, pair.Start)
	ends := pair.ListOffsets(ctx, v.pair.Target, partitions, pair.End)
	configs := newTranslator(&v.pair.Spec, v.cfg.Schema)
	for _, t := range v.topics {
		t.shape = nil
		now, exists := v.cfg.Image().TopicByID(t.ID)
		switch {
		case !exists:
			t.unread = "it has been deleted here"
		case t.unread != "":
		case now.Link.ReadOnly():
			t.shape = configs.differences(&t.source, now, v.configsHere(t.Name))
			for i := range t.partitions {
				t.compareStart(i, starts[t.target(i)], ends[t.target(i)])
			}
			t.comparePartitionCount(len(now.Partitions))
		case len(t.source.Partitions) != len(now.Partitions): // either side may have grown since
			t.comparePartitionCount(len(now.Link.Partitions))
		}
		if len(t.shape) > 0 && v.copies(t.ID) {
			following = errFollowing
		}
	}
	return following
}

func (t *verifiedTopic) comparePartitionCount(copied int) {
	if theirs := len(t.source.Partitions); copied != theirs {
		t.shape = append(t.shape, fmt.Sprintf("it has %d partitions on the source, and %d were copied", theirs, copied))
	}
}

// compareStart takes the offsets of the copy as they are now.
func (t *verifiedTopic) compareStart(number int, start, end pair.Listed) {
	p := &t.partitions[number]
	var text string
	switch err := errors.Join(start.Err, end.Err); {
	case p.err != nil:
	case err != nil:
		text = fmt.Sprintf("has no offsets here: %v", err)
	case end.Offset > 0 && end.Offset < p.sourceStart:
		text = fmt.Sprintf("lacks offsets %d to %d, which the source has deleted before they were copied", end.Offset, p.sourceStart-1)
	case t.Link.OwnRetention || end.Offset == 0:
	case p.start > p.sourceStart || start.Offset < p.sourceStart:
		text = fmt.Sprintf("starts at offset %d here, and at %d on the source", start.Offset, p.sourceStart)
	}
	if text != "" {
		t.shape = append(t.shape, fmt.Sprintf("partition %d %s", number, text))
	}
}

// configsHere returns the value of every config of a topic here.
func (v *verification) configsHere(topic string) map[string]string {
	return configsOf(v.cfg.Schema, v.cfg.Image(), topic)
}

// configValues returns the value of every config of a topic that sets the given ones, each in one spelling.
func configValues(schema *config.Schema, set map[string]string) map[string]string {
	values := make(map[string]string)
	for _, c := range schema.TopicConfigs(set) {
		if c.Value != nil {
			values[c.Name] = *c.Value
		}
	}
	return values
}

// differences lists the configs that should follow the source, and have other values here.
func (t *translator) differences(source *pair.SourceTopic, target *metadata.Topic, here map[string]string) (all []string) {
	want, _ := t.translate(source, target.Partitions[0].ReplicationFactor()) // the status shows what cannot follow
	for _, c := range source.Configs {
		if _, set := want[c.Name]; !set && t.follows(c.Name) && slices.Contains(inherited, c.Name) && c.Value == t.defaults[c.Name] {
			want[c.Name] = c.Value
		}
	}
	spelled := configValues(t.schema, want)
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if here[name] != spelled[name] {
			all = append(all, fmt.Sprintf("%s is %q here, and should be %q", name, here[name], want[name]))
		}
	}
	return all
}
