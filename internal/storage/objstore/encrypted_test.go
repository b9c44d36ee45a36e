package objstore

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

func TestEncryptedObjects(t *testing.T) {
	ctx, objects := t.Context(), NewMemory()
	errNoKey := errors.New("no key")
	open := func(secret string) Store {
		key, _ := NewKey([]byte(secret)) // nil for a short one
		return Encrypted(Prefixed(objects, "area/"), key, errNoKey, func(key string) bool { return key != "plain" })
	}
	store := open(strings.Repeat("a", KeyBytesMin))
	content := strings.Repeat("password, ", 1000)
	check(t, put(ctx, store, "one", content), put(ctx, store, "two", content), put(ctx, store, "plain", content))
	one := objects.Content("area/one")
	if bytes.Contains(one, []byte("password")) || bytes.Equal(one, objects.Content("area/two")) || string(objects.Content("area/plain")) != content {
		t.Fatal("the wrong objects are encrypted, or two in the same way")
	}
	for _, r := range [][2]int{{0, len(content)}, {0, 1}, {chunkBytes - 1, chunkBytes + 1}, {chunkBytes, 2 * chunkBytes}, {9000, len(content)}} {
		got := make([]byte, r[1]-r[0])
		if check(t, store.GetRange(ctx, "one", int64(r[0]), got)); string(got) != content[r[0]:r[1]] {
			t.Errorf("bytes %v are %q", r, got)
		}
	}

	objects.Overwrite("area/two", one)
	objects.Overwrite("area/swapped", store.(encrypted).key.Encrypt("swapped", []byte(content))[sealedChunkBytes:])
	for name, tt := range map[string]struct {
		store Store
		key   string
		want  error
	}{
		"another key":      {open(strings.Repeat("b", KeyBytesMin)), "one", ErrDecrypt},
		"no key":           {open(""), "one", errNoKey},
		"another name":     {store, "two", ErrDecrypt},
		"another position": {store, "swapped", ErrDecrypt},
	} {
		if err := tt.store.GetRange(ctx, tt.key, 0, make([]byte, 1)); !errors.Is(err, tt.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := put(ctx, open(""), "three", content); !errors.Is(err, errNoKey) {
		t.Errorf("a write without a key: %v", err)
	}
}
