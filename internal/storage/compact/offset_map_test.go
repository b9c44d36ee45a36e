package compact

import (
	"fmt"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestOffsetMap(t *testing.T) {
	m := newOffsetMap(1000, 0.9)
	key := func(i int) []byte { return []byte(fmt.Sprint("key ", i)) }
	for i := range 900 {
		if !m.Put(key(i), ids.Offset(i)) {
			t.Fatalf("no room for key %d", i)
		}
	}
	if m.Put(key(900), 900) {
		t.Error("room for one key more than the load allows")
	}
	for i := range 900 { // known ones still go in
		if !m.Put(key(i), ids.Offset(10_000+i)) {
			t.Fatalf("no room for another offset of key %d", i)
		}
	}
	for i := range 1000 {
		want := ids.Offset(10_000 + i)
		if i >= 900 {
			want = ids.NoOffset
		}
		if got := m.Last(key(i)); got != want {
			t.Fatalf("key %d is at %d, want %d", i, got, want)
		}
	}
	if m.Put(nil, 0); m.Last([]byte{}) != ids.NoOffset && m.keys != 900 {
		t.Error("the empty key took a slot")
	}
}

// The map is as large as the keys need, and never more than it may be.
func TestOffsetMapSlots(t *testing.T) {
	for _, c := range []struct {
		bytes, keys int64
		load        float64
		want        int
	}{
		{128 << 20, 0, 0.9, 2},
		{128 << 20, 9, 0.9, 12},
		{128 << 20, 100e6, 0.9, 5592405},
		{10, 100e6, 0.9, 2},
	} {
		slots := offsetMapSlots(c.bytes, c.keys, c.load)
		if slots != c.want {
			t.Errorf("%d bytes, %d keys: %d slots, want %d", c.bytes, c.keys, slots, c.want)
		}
		if m := newOffsetMap(min(slots, 20), c.load); !m.Put([]byte("a"), 0) || m.Last([]byte("a")) != 0 || m.Last([]byte("b")) != ids.NoOffset {
			t.Error("a map that takes no key")
		}
	}
}
