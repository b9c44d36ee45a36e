package verify

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

const (
	chunkCount = 1 << 19
	// passBytesMax bounds the keys of one pass, each counted with entryBytes for its place in a map.
	passBytesMax = 32 << 20
	entryBytes   = 48
)

// chunks has a checksum for each set of rows whose keys have the same hash. The source's rows are
// added and the copy's subtracted, so a chunk with the same rows in both has the sum 0.
type chunks struct {
	sums  [chunkCount]atomic.Uint64
	bytes [chunkCount]atomic.Int64 // of the keys in both tables
	// nullKey says that a row has no key to look it up by.
	nullKey atomic.Bool
}

func chunkOf(k key) int { return int(maphash.String(seed, string(k)) % chunkCount) }

// readBoth reads both tables at the same time. The hash of a row of the copy is negated.
func readBoth(ctx context.Context, t *table, each func(k key, hash uint64) error) (sourceRows, copyRows int64, _ error) {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return t.rows(ctx, &t.source, nil, func(k key, hashes []uint64) error {
			sourceRows++
			return each(k, hashRow(hashes))
		})
	})
	g.Go(func() error {
		return t.rows(ctx, &t.copy, nil, func(k key, hashes []uint64) error {
			copyRows++
			return each(k, -hashRow(hashes))
		})
	})
	err := g.Wait()
	return sourceRows, copyRows, err
}

// sum computes the checksums, and counts the rows.
func (c *chunks) sum(ctx context.Context, t *table, report *TableReport) (err error) {
	clear(c.sums[:])
	clear(c.bytes[:])
	c.nullKey.Store(false)
	report.SourceRows, report.CopyRows, err = readBoth(ctx, t, func(k key, hash uint64) error {
		i := chunkOf(k)
		c.sums[i].Add(hash)
		c.bytes[i].Add(int64(len(k)) + entryBytes)
		if k == "" {
			c.nullKey.Store(true)
		}
		return nil
	})
	return err
}

// A pass is a range of chunks, with both ends included.
type pass struct{ first, last int }

// differing divides the chunks that differ into passes whose keys take about maxBytes at most.
func (c *chunks) differing(maxBytes int64) (passes []pass) {
	var size int64
	for i := range chunkCount {
		if c.sums[i].Load() == 0 {
			continue
		}
		if size += c.bytes[i].Load(); passes == nil || size > maxBytes {
			passes = append(passes, pass{first: i})
			size = c.bytes[i].Load()
		}
		passes[len(passes)-1].last = i
	}
	return passes
}

// candidates returns the keys whose rows differ, in the chunks of a pass that did.
func (c *chunks) candidates(ctx context.Context, t *table, p pass, maxBytes int64) ([]key, error) {
	var mu sync.Mutex // guards sums and size
	var size int64
	sums := map[key]uint64{}
	_, _, err := readBoth(ctx, t, func(k key, hash uint64) error {
		if i := chunkOf(k); i < p.first || i > p.last || c.sums[i].Load() == 0 || k == "" {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if size += int64(len(k)) + entryBytes; size > maxBytes {
			return errors.New("the table has grown too much while it was compared; try again")
		}
		if sums[k] += hash; sums[k] == 0 {
			delete(sums, k)
		}
		return nil
	})
	return slices.Sorted(maps.Keys(sums)), err
}
