package server

import (
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// Where no descriptor is left for a pipe, files are sent all the same.
func TestRealSliceWithoutPipe(t *testing.T) {
	f := patternFile(t)
	const n = patternBytesMax
	h := startTCP(t, DefaultConfig(), func(x *Exchange) {
		body := x.Buffer()
		if x.Key != keyFetch {
			x.ReplyBody(body, nil)
			return
		}
		x.ReplyBody(body, []Part{{At: len(body), Source: &fileSource{f, 0, n, new(atomic.Int32)}}})
	})
	nc := h.dial()
	mustWrite(t, nc, request(keyProduce, 1, 1, "")) // the connection is accepted, and no pipe was needed yet
	if _, _, err := readResponse(nc); err != nil {
		t.Fatal(err)
	}
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	lower := limit
	lower.Cur = 3
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &lower); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
			t.Error(err)
		}
	}()
	if _, err := h.srv.pipes.take(); err != unix.EMFILE {
		t.Fatalf("taking a pipe: %v", err)
	}
	for i := range int32(3) {
		mustWrite(t, nc, request(keyFetch, 1, i, ""))
		if _, got, err := readResponse(nc); err != nil || string(got) != pattern(n) {
			t.Errorf("answer %d: %d bytes of %d, %v", i, len(got), n, err)
		}
	}
	nc.Close()
	h.stop()
}
