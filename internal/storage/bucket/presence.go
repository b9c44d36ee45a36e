package bucket

import (
	"context"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// presenceTimeout bounds each request of CheckPresent.
const presenceTimeout = 20 * time.Second

// CheckPresent checks that the bucket, whatever the cache has, holds the objects that a reader needs
// for the offsets [from, end) of m, and that no segment is cut short. It reads one byte of each, and
// so finds no other damage. It calls seen, if that is not nil, with the end of each segment.
func (b *Bucket) CheckPresent(ctx context.Context, m *Manifest, from, end ids.Offset, seen func(ids.Offset)) error {
	if err := b.readByte(ctx, m.Partition.ManifestKey(m.ID), 0); err != nil {
		return err
	}
	pages := m.Pages[firstPageAbove(m.Pages, from):]
	for s, err := range b.Segments(ctx, m, from) {
		if err == nil && len(pages) > 0 && pages[0].Base < s.End {
			err = b.readByte(ctx, m.Partition.pageKey(pages[0].ID), 0)
			pages = pages[1:]
		}
		if err == nil {
			err = b.checkSegmentPresent(ctx, m.Partition, s)
		}
		if err != nil {
			return err
		}
		if seen != nil {
			seen(s.End)
		}
		if s.End >= end {
			break
		}
	}
	return nil
}

func (b *Bucket) checkSegmentPresent(ctx context.Context, p Partition, s Segment) error {
	home, p, err := b.Home(p, s)
	if err != nil {
		return err
	}
	return home.readByte(ctx, p.SegmentKey(s), s.ObjectBytes()-1)
}

func (b *Bucket) readByte(ctx context.Context, key string, position int64) error {
	ctx, cancel := context.WithTimeout(ctx, presenceTimeout)
	defer cancel()
	if err := b.store.GetRange(ctx, key, position, make([]byte, 1)); err != nil {
		return fmt.Errorf("checking %s: %w", key, err)
	}
	return nil
}
