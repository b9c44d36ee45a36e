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
