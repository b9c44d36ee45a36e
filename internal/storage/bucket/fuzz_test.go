package bucket

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/base/checksum"
)

// seal puts any content into a valid envelope, so that the fuzzer gets past the checksum.
func seal(kind string, content []byte) []byte {
	content = bytes.TrimSpace(content)
	return fmt.Appendf(nil, `{"format":%q,"version":1,"crc32c":%d,"content":%s}`, kind, checksum.Of(content), content)
}

func contentOf(encoded []byte) []byte {
	var d document
	must(0, json.Unmarshal(encoded, &d))
	return d.Content
}

func FuzzDocument(f *testing.F) {
	s := newSample()
	f.Add(encodeDocument(kindCommit, &s.commits[0]))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		var first, second Commit
		if decodeDocument("key", kindCommit, encoded, &first) != nil {
			return
		}
		if err := decodeDocument("key", kindCommit, encodeDocument(kindCommit, &first), &second); err != nil || second != first {
			t.Errorf("%+v became %+v: %v", first, second, err)
		}
	})
}

// A manifest and a page that are accepted cover their offsets, and can be edited.
func FuzzManifest(f *testing.F) {
	s := newSample()
	p, id := s.manifest.Partition, s.manifest.ID
	manifestKey, pageKey := p.ManifestKey(id), p.pageKey(s.manifest.Pages[0].ID)
	f.Add(contentOf(s.store.Content(manifestKey)), contentOf(s.store.Content(pageKey)))
	f.Fuzz(func(t *testing.T, manifest, page []byte) {
		store := newSample().store
		store.Overwrite(manifestKey, seal(kindManifest, manifest))
		store.Overwrite(pageKey, seal(kindPage, page))
		b := New(store, 0)
		m, err := b.Manifest(t.Context(), p, id)
		if err != nil {
			return
		}
		next := m.Start
		for segment, err := range b.Segments(t.Context(), m, m.Start) {
			if err != nil {
				return
			}
			if segment.Base > next || segment.Base < next && next != m.Start {
				t.Fatalf("%+v follows offset %d", segment, next)
			}
			next = segment.End
		}
		if next != m.End {
			t.Fatalf("the segments end at %d, and the manifest at %d", next, m.End)
		}
		e := b.Edit(m, 9)
		if e.TrimBelow(t.Context(), m.Start+(m.End-m.Start)/2) == nil {
			must(e.Write(t.Context()))
		}
	})
}

// An index that is accepted has a block for every offset, and Verify accepts no other batches.
func FuzzSegment(f *testing.F) {
	s := newSample()
	p, intact := s.manifest.Partition, s.segments[1]
	object := s.store.Content(p.SegmentKey(intact))
	f.Add(object[:intact.Bytes], contentOf(object[intact.Bytes:][:intact.IndexBytes]))
	f.Fuzz(func(t *testing.T, data, content []byte) {
		encoded, segment := seal(kindIndex, content), intact
		segment.Bytes, segment.IndexBytes = int64(len(data)), int64(len(encoded))
		index, err := decodeIndex(p, segment, encoded)
		if err != nil {
			return
		}
		for o := segment.Base; o < segment.End; o++ {
			if block := index.Blocks[index.BlockAt(o)]; block.Base > o || block.Position+block.Bytes > segment.Bytes {
				t.Fatalf("offset %d is in %+v", o, block)
			}
			index.AbortedIn(o, o+1)
		}
		for i, block := range index.Blocks { // lets changed batches get past the checksums of blocks
			index.Blocks[i].CRC = checksum.Of(data[block.Position:][:block.Bytes])
		}
		encoded = encodeDocument(kindIndex, index)
		segment.IndexBytes = int64(len(encoded))
		store := newSample().store
		store.Overwrite(p.SegmentKey(segment), appendFooter(slices.Concat(data, encoded), segment.IndexBytes))
		if err := New(store, 0).Verify(t.Context(), p, segment); err != nil && !IsLost(err) {
			t.Fatalf("got %v", err)
		}
	})
}

// A sweep deletes what these accept, so they must accept only the keys that this package writes.
func FuzzKeys(f *testing.F) {
	s := newSample()
	p := s.manifest.Partition
	for _, o := range s.store.Objects("") {
		f.Add(o.Key)
	}
	f.Fuzz(func(t *testing.T, key string) {
		if other, generation, ok := parseCommitKey(key); ok && other.CommitKey(generation) != key {
			t.Errorf("%q was taken for generation %d of %v", key, generation, other)
		}
		id, ok := p.parseObjectKey(key)
		if !ok || key == p.ManifestKey(id) || key == p.pageKey(id) {
			return
		}
		segment := Segment{ID: id}
		if _, err := fmt.Sscanf(key, p.objectsPrefix()+segmentsDir+"%d-", &segment.Base); err != nil || p.SegmentKey(segment) != key {
			t.Errorf("%q was taken for the object %v", key, id)
		}
	})
}
