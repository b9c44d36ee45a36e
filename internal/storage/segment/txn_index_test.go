package segment

import (
	"encoding/hex"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func allAborted(t testing.TB, fsys vfs.FS, path string) []AbortedTxn {
	t.Helper()
	var all []AbortedTxn
	if err := readAborted(fsys, path, func(a AbortedTxn) bool { all = append(all, a); return true }); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestTxnIndex(t *testing.T) {
	const path = "p/00000000000000000000.txnindex"
	fsys := vfs.NewMem()
	mustMkdir(t, fsys, "p")
	if got := allAborted(t, fsys, path); got != nil {
		t.Fatal("a missing index has no entries:", got)
	}
	s := New(NewFileCache(fsys, 1), "p", 0)
	if _, err := s.TruncateAborted(0); err != nil {
		t.Fatal(err)
	}
	var want []AbortedTxn
	for i := range ids.Offset(300) { // more than one buffer of the reader
		a := AbortedTxn{ProducerID: ids.ProducerID(i), FirstOffset: 10 * i, LastOffset: 10*i + 5, LastStableOffset: 10 * i}
		if err := s.AppendAborted(a); err != nil {
			t.Fatal(err)
		}
		want = append(want, a)
	}
	if got := allAborted(t, fsys, path); !slices.Equal(got, want) {
		t.Fatalf("read %d entries, wrote %d", len(got), len(want))
	}
	if _, err := s.TruncateAborted(26); err != nil {
		t.Fatal(err)
	}
	if got := allAborted(t, fsys, path); !slices.Equal(got, want[:3]) {
		t.Fatal("markers below 26 stay:", got)
	}
}

// The bytes were read by Apache Kafka 4.3.1's kafka-dump-log as
// version: 0 producerId: 7 FirstOffset: 10 LastOffset: 13 lastStableOffset: 11.
func TestTxnIndexBytes(t *testing.T) {
	got := AbortedTxn{ProducerID: 7, FirstOffset: 10, LastOffset: 13, LastStableOffset: 11}.encode(nil)
	const want = "0000" + "0000000000000007" + "000000000000000a" + "000000000000000d" + "000000000000000b"
	if hex.EncodeToString(got) != want {
		t.Fatalf("%x, want %s", got, want)
	}
}

func TestTornEntryIsWrittenOver(t *testing.T) {
	fsys := vfs.NewMem()
	mustMkdir(t, fsys, "p")
	a := AbortedTxn{ProducerID: 7, FirstOffset: 10, LastOffset: 13, LastStableOffset: 11}
	putFile(t, fsys, "p/i", string(a.encode(nil))+"torn")
	if got := allAborted(t, fsys, "p/i"); !slices.Equal(got, []AbortedTxn{a}) {
		t.Fatal(got)
	}
	b := AbortedTxn{ProducerID: 8, FirstOffset: 20, LastOffset: 23, LastStableOffset: 21}
	if err := appendAborted(fsys, "p/i", b); err != nil {
		t.Fatal(err)
	}
	if got := allAborted(t, fsys, "p/i"); !slices.Equal(got, []AbortedTxn{a, b}) {
		t.Fatal(got)
	}
}

func TestDamagedTxnIndex(t *testing.T) {
	good := AbortedTxn{ProducerID: 7, FirstOffset: 10, LastOffset: 13, LastStableOffset: 11}
	for name, a := range map[string]AbortedTxn{
		"a negative producer":  {ProducerID: -1, FirstOffset: 20, LastOffset: 21},
		"a marker too early":   {ProducerID: 1, FirstOffset: 20, LastOffset: 19},
		"a marker not in turn": {ProducerID: 1, FirstOffset: 9, LastOffset: 13},
	} {
		fsys := vfs.NewMem()
		mustMkdir(t, fsys, "p")
		putFile(t, fsys, "p/i", string(a.encode(good.encode(nil))))
		if err := readAborted(fsys, "p/i", func(AbortedTxn) bool { return true }); !errors.Is(err, fileio.ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	fsys := vfs.NewMem()
	mustMkdir(t, fsys, "p")
	putFile(t, fsys, "p/i", "\x00\x01"+string(good.encode(nil)[2:]))
	if err := readAborted(fsys, "p/i", func(AbortedTxn) bool { return true }); !errors.Is(err, fileio.ErrDamaged) {
		t.Error("another version:", err)
	}
}

func mustMkdir(t testing.TB, fsys vfs.FS, dir string) {
	t.Helper()
	if err := fsys.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
}

func putFile(t testing.TB, fsys vfs.FS, path, content string) {
	t.Helper()
	if err := vfs.ReplaceFile(fsys, filepath.Dir(path), filepath.Base(path), []byte(content)); err != nil {
		t.Fatal(err)
	}
}
