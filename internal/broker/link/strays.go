package link

import (
	"context"
	"slices"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// countStrays counts, for each writable topic, the offsets that the source has beyond the end of the copy. They
// were not copied before a failover, or a producer has stayed behind.
func (r *runner) countStrays(ctx context.Context) {
	bySource := make(map[string]*metadata.Topic)
	var names []string
	for t := range r.Topics() {
		if !t.Link.ReadOnly() {
			bySource[t.Link.SourceName] = t
			names = append(names, t.Link.SourceName)
		}
	}
	if len(names) == 0 {
		return
	}
	_, sources, err := r.Locate(ctx, names)
	if err != nil || r.Describe(ctx, sources) != nil {
		return // the source may be gone for good
	}
	var watched []*metadata.Topic
	for _, source := range sources {
		t := bySource[source.Name]
		if t != nil && source.Err == nil && source.ID == t.Link.SourceID && !copiedLast(&source, t) {
			watched = append(watched, t)
		}
	}
	ends := pair.ListOffsets(ctx, r.Source, sourcePartitions(slices.Values(watched)), pair.End)
	strays := make(map[ids.TopicID]int64)
	for _, t := range watched {
		for i, p := range t.Link.Partitions {
			if end := ends[sourcePartition(t, i)]; end.Err == nil {
				strays[t.ID] += int64(max(0, end.Offset-p.End))
			}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range watched {
		if strays[t.ID] > 0 && r.mu.strays[t.ID] == 0 {
			r.Logger.Warn("the source of a topic that is writable here has records beyond the end of the copy; run moldau link status",
				"topic", t.Name, "offsets", strays[t.ID])
		}
	}
	r.mu.strays = strays
}
