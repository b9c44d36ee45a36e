package bucket

import (
	"context"
	"slices"
)

// A Pin is the state of a log in the oldest restore point. An object is needed for one unbroken run
// of generations, so the later points reach nothing but its objects and those of later generations.
type Pin struct {
	Partition  Partition
	Generation int64    // 0 keeps every object
	Manifest   ObjectID // zero if the log had no objects
}

// Keeps reports whether a restore point may reach the object with a key. If the pinned manifest is
// lost, any may be needed.
func (b *Bucket) Keeps(ctx context.Context, pin Pin, key string) (bool, error) {
	id, ours := pin.Partition.parseObjectKey(key)
	switch {
	case !ours:
		return false, nil
	case id.Generation > pin.Generation || id == pin.Manifest:
		return true, nil
	case pin.Manifest.IsZero() || key == pin.Partition.ManifestKey(id):
		return false, nil
	}
	reached, err := b.reaches(ctx, pin, id, key)
	if IsLost(err) {
		return true, nil
	}
	return reached, err
}

func (b *Bucket) reaches(ctx context.Context, pin Pin, id ObjectID, key string) (bool, error) {
	m, err := b.Manifest(ctx, pin.Partition, pin.Manifest)
	if err != nil {
		return false, err
	}
	named, isSegment := pin.Partition.parseSegmentKey(key)
	if !isSegment {
		return slices.ContainsFunc(m.Pages, func(p Page) bool { return p.ID == id }), nil
	}
	for s, err := range b.Segments(ctx, m, named.Base) {
		return s.ID == id, err
	}
	return false, nil
}
