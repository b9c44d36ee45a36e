package remoteclean

import (
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/segment"
)

// content is a remote log as a read_committed consumer finds it.
type content struct {
	visible []entry
	hidden  []entry // in aborted transactions
	markers []ids.Offset
}

// read fetches each block, with the aborted transactions that a broker would send along.
func (f *fixture) read() (c content) {
	m := f.manifest
	for _, s := range f.segments() {
		index, err := f.bucket.Index(f.t.Context(), m.Partition, s)
		f.must(err)
		for _, block := range index.Blocks {
			data, err := f.bucket.Block(f.t.Context(), m.Partition, s, block, nil)
			f.must(err)
			f.consume(&c, data, index.AbortedIn(block.Base, block.End))
		}
	}
	return c
}

// consume does what Kafka's consumer does with one response: an aborted transaction lasts until the
// consumer sees its marker.
func (f *fixture) consume(c *content, data []byte, aborted []segment.AbortedTxn) {
	aborting := map[ids.ProducerID]bool{}
	for len(data) > 0 {
		b, rest, err := record.First(data)
		f.must(err)
		data = rest
		if !b.CheckCRC() {
			f.t.Fatalf("the batch at offset %d fails its checksum", b.BaseOffset())
		}
		aborted = slices.DeleteFunc(aborted, func(t segment.AbortedTxn) bool {
			aborting[t.ProducerID] = aborting[t.ProducerID] || t.FirstOffset <= b.LastOffset()
			return t.FirstOffset <= b.LastOffset()
		})
		for r, err := range b.Records() {
			f.must(err)
			e := entry{offset: r.Offset, key: string(r.Key), value: string(r.Value), timestamp: r.Timestamp}
			switch {
			case b.Attributes().Control():
				marker, err := b.EndTxnMarker()
				f.must(err)
				aborting[marker.ProducerID] = aborting[marker.ProducerID] && marker.Commit
				c.markers = append(c.markers, r.Offset)
			case r.Offset < f.manifest.Start:
			case aborting[b.ProducerID()]:
				c.hidden = append(c.hidden, e)
			default:
				c.visible = append(c.visible, e)
			}
		}
	}
}

// table returns the last value of each key in the offsets [from, to).
func table(entries []entry, from, to ids.Offset) map[string]string {
	values := map[string]string{}
	for _, e := range entries {
		if e.offset >= from && e.offset < to {
			values[e.key] = e.value
		}
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	return values
}

// check compares the remote log with what was written. It must hold after every commit.
func (f *fixture) check() {
	f.t.Helper()
	m := f.manifest
	c := f.read()
	seen := map[string]bool{}
	for _, e := range c.visible {
		switch {
		case !slices.Contains(f.committed, e):
			f.t.Fatalf("a consumer sees %+v, which was never committed", e)
		case e.value == "" && e.offset < m.Purged:
			f.t.Fatalf("the tombstone %+v is below the purged offset %d", e, m.Purged)
		case e.offset < m.Cleaned && seen[e.key]:
			f.t.Fatalf("%+v has an older value, although the log is clean up to %d", e, m.Cleaned)
		}
		seen[e.key] = true
	}
	if len(c.hidden) > 0 && c.hidden[0].offset < m.Cleaned {
		f.t.Fatalf("the aborted record %+v is left, although the log is clean up to %d", c.hidden[0], m.Cleaned)
	}
	if m.Purged > m.Cleaned || m.Cleaned > m.End {
		f.t.Fatalf("a log that ends at %d has %+v", m.End, m.Compaction)
	}
	// A replica that starts from the manifest serves only what is below its first open transaction.
	stable := m.End
	for p := range f.producers.All() {
		if p.InTxn() {
			stable = min(stable, p.CurrentTxnFirstOffset)
		}
	}
	for _, end := range []ids.Offset{stable, m.End} {
		got := table(c.visible, m.Start, end)
		if want := table(f.committed, m.Start, end); !maps.Equal(got, want) {
			f.t.Fatalf("up to offset %d a consumer gets\n%v, want\n%v", end, got, want)
		}
	}
}

// expect checks the records that a consumer sees, in the notation of write.
func (f *fixture) expect(want string) {
	f.t.Helper()
	var pairs []string
	for _, e := range f.read().visible {
		pairs = append(pairs, e.key+"="+e.value)
	}
	if got := strings.Join(pairs, " "); got != want {
		f.t.Fatalf("the log has %q, want %q", got, want)
	}
}
