package bucket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// ErrOtherCommit means that the bucket has another commit of the same generation.
var ErrOtherCommit = errors.New("the bucket has a different commit of that generation")

// A Commit records that the controller has committed a generation of a partition. It is written
// afterwards, and before any object of the previous generation is deleted. The newest one therefore
// names a complete manifest, which may be one generation behind the controller's.
type Commit struct {
	Partition  Partition `json:"partition"`
	Topic      string    `json:"topic"`
	Generation int64     `json:"generation"`
	// Manifest is zero if the remote log has no objects.
	Manifest ObjectID `json:"manifest,omitzero"`
	// Owner is the epoch of the last claim that an operator had made for the writer, or 0. A renewal's
	// epoch would not do: one that is not written yet can be that of a rival's next claim.
	Owner int64 `json:"owner"`

	// These are as in the cluster's metadata. Start may be above the manifest's.
	Start     ids.Offset `json:"start"`
	Backfill  ids.Offset `json:"backfill"`
	Compacted bool       `json:"compacted,omitempty"`
	Detached  bool       `json:"detached,omitempty"`
}

// PutCommit writes a commit object. It succeeds if one that names the same manifest exists.
func (b *Bucket) PutCommit(ctx context.Context, c Commit) error {
	key := c.Partition.CommitKey(c.Generation)
	err := b.store.Create(ctx, key, encodeDocument(kindCommit, &c))
	if !errors.Is(err, fs.ErrExist) {
		return err
	}
	stored, err := b.Commit(ctx, c.Partition, c.Generation)
	if err == nil && stored.Manifest != c.Manifest {
		return fmt.Errorf("writing %s: %w", key, ErrOtherCommit)
	}
	return err
}

// Commit returns the commit of a generation.
func (b *Bucket) Commit(ctx context.Context, p Partition, generation int64) (Commit, error) {
	var c Commit
	key := p.CommitKey(generation)
	if err := b.getDocument(ctx, key, kindCommit, &c); err != nil {
		return Commit{}, err
	}
	if c.Partition != p || c.Generation != generation {
		return Commit{}, damaged(key, errOtherObject)
	}
	return c, nil
}

// LatestGeneration returns the generation of a partition's newest commit object, or 0.
func (b *Bucket) LatestGeneration(ctx context.Context, p Partition) (int64, error) {
	numbers, err := b.listNumbered(ctx, p.CommitsPrefix())
	if err != nil || len(numbers) == 0 {
		return 0, err
	}
	return numbers[len(numbers)-1], nil
}

// LatestCommit returns a partition's newest commit. Its Generation is 0 if there is none.
func (b *Bucket) LatestCommit(ctx context.Context, p Partition) (Commit, error) {
	var missing int64
	for {
		generation, err := b.LatestGeneration(ctx, p)
		if err != nil || generation == 0 {
			return Commit{}, err
		}
		// The leader deletes a commit once there is a newer one.
		c, err := b.Commit(ctx, p, generation)
		if !errors.Is(err, fs.ErrNotExist) || generation <= missing {
			return c, err
		}
		missing = generation
	}
}

// IntactCommit returns the newest commit below a generation that is intact and names an intact manifest,
// and that manifest. The manifest is nil if there is no such commit.
func (b *Bucket) IntactCommit(ctx context.Context, p Partition, below int64) (Commit, *Manifest, error) {
	generations, err := b.listNumbered(ctx, p.CommitsPrefix())
	if err != nil {
		return Commit{}, nil, err
	}
	for _, generation := range slices.Backward(generations) {
		if generation >= below {
			continue
		}
		var m *Manifest
		c, err := b.Commit(ctx, p, generation)
		if err == nil && c.Manifest.IsZero() {
			break // what came before was deleted
		}
		if err == nil {
			m, err = b.Manifest(ctx, p, c.Manifest)
		}
		if !IsLost(err) {
			return c, m, err
		}
	}
	return Commit{}, nil, nil
}

// DeleteCommits deletes all commit objects of a partition.
func (b *Bucket) DeleteCommits(ctx context.Context, p Partition) error {
	generations, err := b.listNumbered(ctx, p.CommitsPrefix())
	if err != nil {
		return err
	}
	keys := make([]string, len(generations))
	for i, generation := range generations {
		keys[i] = p.CommitKey(generation)
	}
	return b.Delete(ctx, keys)
}
