package streams

import (
	"time"

	"github.com/moldau/moldau/streams/internal/topology"
)

// StartAtLatest returns a topic of which [From] reads only the records that are committed after the
// application first starts with it.
//
// A start position applies only if the application has no position in the topic. So a restart goes
// on where the application stopped, and a partition that is added later, or a topic that is created
// again, is read from its beginning. A table needs its whole topic, so [TableFrom] and
// [GlobalTableFrom] reject a topic with a start position.
func (t Topic[K, V]) StartAtLatest() Topic[K, V] {
	t.options = t.options.withStart(topology.Latest)
	return t
}

// StartAt is [Topic.StartAtLatest] for the first record of each partition whose Kafka timestamp is
// at least at. A partition without such a record starts at its end.
func (t Topic[K, V]) StartAt(at time.Time) Topic[K, V] {
	t.options = t.options.withStartAt(at)
	return t
}

//go:noinline
func (o *topicOptions) withStart(start topology.Start) *topicOptions {
	o = o.clone()
	o.start = start
	return o
}

func (o *topicOptions) withStartAt(at time.Time) *topicOptions {
	return o.withStart(topology.Start(max(at.UnixMilli(), 0)))
}

// checkWhole fails the named table if it would lack the first records of the topic.
func (t topicSpec) checkWhole(b *Builder, table string) {
	if t.start != topology.Beginning {
		b.graph().Fail(table, "topic %q has a start position, so the table would lack rows; "+
			"remove StartAt or StartAtLatest, or write From and ToTable if that is intended", t.name)
	}
}
