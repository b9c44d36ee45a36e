package bucket

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// pinnedBackupDir is a backup in version 1 of the format, with an encrypted tail. Every later release must read it.
const pinnedBackupDir = "testdata/backup-v1"

var (
	sampleKey     = must(objstore.NewKey(bytes.Repeat([]byte("k"), objstore.KeyBytesMin)))
	samplePointID = PointID{Number: 3, TimeMs: sampleMs}
)

func putSamplePoint(t testing.TB, store objstore.Store) *Point {
	b, topic, batch := NewWithOptions(store, Options{Key: sampleKey}), ids.UUID{0x10}, sampleBatch(5, 2, -1)
	content := io.NewSectionReader(bytes.NewReader(batch), 0, int64(len(batch)))
	tail := must(b.In(Secrets).PutTail(t.Context(), topic, 3, content, checksum.Of(batch)))
	piece := Piece{Object: tail, Base: 5, End: 7, Bytes: int64(len(batch)), CRC: checksum.Of(batch)}
	p := &Point{PointID: samplePointID, ClusterID: "sample", Metadata: []byte("opaque"), Topics: []PointTopic{
		{ID: topic, Name: "connect-configs", Replicas: 3, Configs: map[string]string{"cleanup.policy": "compact"},
			Partitions: []PointPartition{{Start: 5, End: 7, LeaderEpoch: 2, Area: Secrets, Tail: []Piece{piece}}}},
		{ID: ids.UUID{0x20}, Name: "logs", Replicas: 1, Omitted: OptedOut, Partitions: []PointPartition{{Start: 9, End: 9}}},
	}}
	p.SetSecrets(sampleKey, []byte("users"))
	must(0, b.PutPoint(t.Context(), p))
	must(0, b.MarkPurged(t.Context(), ids.UUID{0x30}))
	return p
}

func TestPinnedBackupIsRead(t *testing.T) {
	if *rewrite {
		store := objstore.NewMemory()
		putSamplePoint(t, store)
		for _, o := range store.Objects("") {
			name := filepath.Join(pinnedBackupDir, o.Key)
			must(0, errors.Join(os.MkdirAll(filepath.Dir(name), 0o777), os.WriteFile(name, store.Content(o.Key), 0o666)))
		}
	}
	ctx, b := t.Context(), NewWithOptions(objstore.NewDirectory(pinnedBackupDir), Options{Key: sampleKey})
	if points := must(b.Points(ctx)); !slices.Equal(points, []PointID{samplePointID}) {
		t.Fatalf("got the points %v", points)
	}
	p, want := must(b.Point(ctx, samplePointID)), putSamplePoint(t, objstore.NewMemory())
	topic, tail := p.Topics[0].ID, p.Topics[0].Partitions[0].Tail
	want.Topics[0].Partitions[0].Tail[0].Object = tail[0].Object
	if !reflect.DeepEqual(p.Topics, want.Topics) || string(must(p.OpenSecrets(sampleKey))) != "users" {
		t.Errorf("got %+v", p)
	}
	if batches := must(b.In(Secrets).Piece(ctx, topic, tail[0], nil)); !bytes.Equal(batches, sampleBatch(5, 2, -1)) {
		t.Errorf("got the tail %q", batches)
	}
	if purged := must(b.Purged(ctx)); purged(topic) || !purged(ids.UUID{0x30}) {
		t.Error("the wrong topics are purged")
	}
	other := must(objstore.NewKey(bytes.Repeat([]byte("o"), objstore.KeyBytesMin)))
	if _, err := p.OpenSecrets(other); !errors.Is(err, ErrWrongKey) {
		t.Errorf("with another key: %v", err)
	}
}

func TestDamagedPointIsNoticed(t *testing.T) {
	store := objstore.NewMemory()
	want := putSamplePoint(t, store)
	intact := store.Content("backup/" + want.key())
	for i := 0; i < len(intact); i += 7 {
		flipped := bytes.Clone(intact)
		flipped[i] ^= 1 << (i % 5)
		for _, content := range [][]byte{flipped, intact[:i]} {
			if p, err := decodePoint(want.PointID, content); !IsLost(err) && !reflect.DeepEqual(p, want) {
				t.Fatalf("damaged at byte %d: got %+v, %v", i, p, err)
			}
		}
	}
}

func FuzzPoint(f *testing.F) {
	f.Add(contentOf(encodeDocument(kindPoint, putSamplePoint(f, objstore.NewMemory()))))
	f.Fuzz(func(t *testing.T, content []byte) {
		var packed bytes.Buffer
		w := must(gzip.NewWriterLevel(&packed, gzip.NoCompression))
		must(w.Write(seal(kindPoint, content)))
		must(0, w.Close())
		p, err := decodePoint(samplePointID, packed.Bytes())
		if err != nil {
			return
		}
		_, _ = p.OpenSecrets(sampleKey) // must not panic
		for _, topic := range p.Topics {
			for _, partition := range topic.Partitions {
				if tail := partition.Tail; len(tail) > 0 && tail[len(tail)-1].End != partition.End {
					t.Errorf("%+v is accepted", partition)
				}
			}
		}
	})
}

func TestPinKeepsWhatLaterPointsMayReach(t *testing.T) {
	l := newLeader(t)
	dropped := l.grow(2)[0]
	e := l.edit()
	l.must(e.TrimBelow(t.Context(), dropped.End))
	l.accept(e)
	before := e.Garbage().Keys
	l.grow(segmentsPerPage)
	pin := Pin{Partition: l.manifest.Partition, Generation: l.generation, Manifest: l.manifest.ID}
	reached := []string{pin.Partition.ManifestKey(pin.Manifest), pin.Partition.pageKey(l.manifest.Pages[0].ID)}
	for _, s := range slices.Concat(l.list(l.manifest, 0), l.grow(1)) {
		reached = append(reached, pin.Partition.SegmentKey(s))
	}
	for _, key := range slices.Concat(before, reached) {
		if keeps := must(l.bucket.Keeps(t.Context(), pin, key)); keeps != slices.Contains(reached, key) {
			t.Errorf("%s is kept: %t", key, keeps)
		}
	}
}

func TestPointThatCouldNotBeReadIsRefused(t *testing.T) {
	p := &Point{Metadata: make([]byte, 10_000)} // far smaller once it is compressed
	size := len(encodeDocument(kindPoint, p))
	if _, err := encodePoint(p, size); err != nil {
		t.Error(err)
	}
	if _, err := encodePoint(p, size-1); err == nil {
		t.Error("a point above the limit was encoded")
	}
}
