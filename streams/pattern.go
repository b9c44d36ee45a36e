package streams

import (
	"github.com/moldau/moldau/streams/internal/topology"
)

// NewTopicPattern describes all topics whose whole names match a regular expression, in the syntax
// of package regexp. [From] and [TableFrom] read them as one, oldest record first. It cannot be
// written, be a global table, or have a start position.
//
// A topic that appears later is found within seconds, and read from its beginning. The application's
// own output and dead-letter topics never match, nor do topics that are named like internal ones of
// any Streams application (they end in -changelog or -repartition, for example); the log lists those
// that are left out. The brokers' internal topics never match either. While no topic matches, the
// application waits and says so.
//
// Before a step that works by key, all the topics need the same number of partitions, or a
// [Stream.Repartition].
func NewTopicPattern[K, V any](pattern string, key Serde[K], value Serde[V]) Topic[K, V] {
	p := topology.NewPattern(pattern)
	return Topic[K, V]{name: p.String(), key: key, value: value, options: &topicOptions{pattern: p}}
}
