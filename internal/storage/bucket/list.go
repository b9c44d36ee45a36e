package bucket

import (
	"context"

	"github.com/moldau/moldau/internal/storage/objstore"
)

// Partitions returns the partitions that have a commit object. Those of a topic are adjacent.
func (b *Bucket) Partitions(ctx context.Context) ([]Partition, error) {
	var all []Partition
	err := b.store.List(ctx, commitsDir, func(o objstore.Object) bool {
		p, _, ok := parseCommitKey(o.Key)
		if ok && (len(all) == 0 || all[len(all)-1] != p) {
			all = append(all, p)
		}
		return true
	})
	return all, err
}

// LatestGenerations returns the generation of the newest commit object of each partition.
func (b *Bucket) LatestGenerations(ctx context.Context) (map[Partition]int64, error) {
	latest := make(map[Partition]int64)
	err := b.store.List(ctx, commitsDir, func(o objstore.Object) bool {
		if p, generation, ok := parseCommitKey(o.Key); ok {
			latest[p] = max(latest[p], generation)
		}
		return true
	})
	return latest, err
}

// HasManifest reports whether the object of a manifest exists, whatever the cache has.
func (b *Bucket) HasManifest(ctx context.Context, p Partition, id ObjectID) (bool, error) {
	err := b.store.GetRange(ctx, p.ManifestKey(id), 0, make([]byte, 1))
	if IsLost(err) {
		return false, nil
	}
	return err == nil, err
}

// HasCommits reports whether any partition has a commit object.
func (b *Bucket) HasCommits(ctx context.Context) (found bool, err error) {
	err = b.store.List(ctx, commitsDir, func(o objstore.Object) bool {
		_, _, found = parseCommitKey(o.Key)
		return !found
	})
	return found, err
}

// listNumbered returns the numbers of the commit or owner objects below a prefix, in ascending order.
func (b *Bucket) listNumbered(ctx context.Context, prefix string) ([]int64, error) {
	var numbers []int64
	err := b.store.List(ctx, prefix, func(o objstore.Object) bool {
		if n, ok := parseNumberedKey(prefix, o.Key); ok {
			numbers = append(numbers, n)
		}
		return true
	})
	return numbers, err
}

// AnyKey returns the key of some object, or "" if there is none at all.
func (b *Bucket) AnyKey(ctx context.Context) (key string, err error) {
	err = b.store.List(ctx, "", func(o objstore.Object) bool {
		key = o.Key
		return false
	})
	return key, err
}
