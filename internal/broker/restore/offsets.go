package restore

import (
	"context"
	"iter"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/kafka/record"
)

// rewrittenBatchBytes is the size up to which a batch of the rewritten __consumer_offsets is filled.
const rewrittenBatchBytes = 256 << 10

// readGroups passes use what each partition of __consumer_offsets is to hold after a restore. Calls may overlap.
func (r *reading) readGroups(ctx context.Context, now time.Time, use func(p *part, records iter.Seq2[[]byte, []byte])) error {
	offsets := r.topic(config.OffsetsTopic)
	if offsets == nil {
		return nil
	}
	restored := map[string]bool{}
	for _, t := range r.topics {
		restored[t.Name] = !t.startsOver()
	}
	return forEach(ctx, offsets.parts, func(ctx context.Context, p *part) error {
		var groups group.Restored
		if err := p.readCommitted(ctx, groups.Replay); err != nil {
			return err
		}
		use(p, groups.Records(now, func(topic string) bool { return restored[topic] }))
		return nil
	})
}

// rewriteGroups replaces the records of __consumer_offsets with new ones, which follow them.
func (r *reading) rewriteGroups(ctx context.Context, now time.Time) error {
	err := r.readGroups(ctx, now, func(p *part, records iter.Seq2[[]byte, []byte]) {
		p.empty()
		batch := record.NewBuilder()
		for key, value := range records {
			if batch.Count() > 0 && batch.SizeBytes()+len(key)+len(value) > rewrittenBatchBytes {
				p.add(batch.MustBuild())
			}
			batch.Append(now.UnixMilli(), key, value)
		}
		if batch.Count() > 0 {
			p.add(batch.MustBuild())
		}
	})
	if err != nil {
		return err
	}
	return r.problem()
}
