package server

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/storage/vfs"
)

// fileSource is a slice of a file.
type fileSource struct {
	f        *os.File
	pos      int64
	n        int
	released *atomic.Int32
}

func (s *fileSource) Len() int { return s.n }

func (s *fileSource) ReadAt(p []byte, off int64) (int, error) { return s.f.ReadAt(p, s.pos+off) }

func (s *fileSource) File() (vfs.File, int64) { return osFile{s.f}, s.pos }

// osFile is what a vfs.FS of the operating system opens.
type osFile struct{ *os.File }

func (f osFile) OSFile() *os.File { return f.File }

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// suspects counts slices whose file was said not to give the bytes.
var suspects atomic.Int32

func (s *fileSource) Suspect() { suspects.Add(1) }

func (s *fileSource) Release() { s.released.Add(1) }

// patternFile is a file that holds pattern.
func patternFile(t testing.TB) *os.File {
	name := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(name, []byte(pattern(patternBytesMax)), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// Slices stand in an answer where their parts say, wherever they come from, however
// large they are; those of files go as pages where there is a socket, and each is
// released once.
func TestRealSlicesInAnswers(t *testing.T) {
	f := patternFile(t)
	for _, kind := range []string{"TCP", "MEM"} {
		t.Run(kind, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			var released atomic.Int32
			type answer struct {
				text          string
				slices, files int64 // slices, and bytes of those from files
			}
			answers := make(chan answer, 1)
			serve := func(x *Exchange) {
				body := x.Buffer()
				begin := len(body)
				var parts []Part
				var text strings.Builder
				var made answer
				for range r.IntN(6) {
					between := pattern([]int{0, 1, r.IntN(300), r.IntN(100000)}[r.IntN(4)])
					body = append(body, between...)
					text.WriteString(between)
					n := []int{0, 1, r.IntN(1000), pagesBytesMin - 1, pagesBytesMin, r.IntN(1 << 20)}[r.IntN(6)]
					pos := r.IntN(patternBytesMax - n)
					s := &fileSource{f, int64(pos), n, &released}
					if r.IntN(3) == 0 {
						parts = append(parts, Part{At: len(body), Source: noFile{s}})
					} else {
						parts = append(parts, Part{At: len(body), Source: s})
						if n >= pagesBytesMin {
							made.files += int64(n)
						}
					}
					made.slices++
					text.WriteString(pattern(pos + n)[pos:])
				}
				end := pattern([]int{0, 3, 20000}[r.IntN(3)])
				body = append(body, end...)
				made.text = text.String() + end
				answers <- made
				if begin != 8 {
					t.Errorf("Buffer holds %d bytes", begin)
				}
				x.ReplyBody(body, parts)
			}
			h := startTCP(t, DefaultConfig(), serve)
			if kind == "MEM" {
				h.stop()
				h = startMem(t, DefaultConfig(), serve)
			}
			nc := h.dial()
			var slices, fromFiles int64
			for i := range 200 {
				mustWrite(t, nc, request(keyFetch, 1, int32(i), ""))
				id, got, err := readResponse(nc)
				if err != nil || id != int32(i) {
					t.Fatalf("answer %d: %v", id, err)
				}
				want := <-answers
				slices += want.slices
				fromFiles += want.files
				if string(got) != want.text {
					t.Fatalf("answer %d is not what the request makes: %d bytes, want %d", i, len(got), len(want.text))
				}
			}
			nc.Close()
			h.stop()
			if int64(released.Load()) != slices {
				t.Errorf("%d slices were released, want %d", released.Load(), slices)
			}
			if kind == "MEM" || runtime.GOOS != "linux" {
				fromFiles = 0
			}
			if got := h.srv.Stats().SentFileBytes; got != fromFiles {
				t.Errorf("%d bytes were sent as pages, want %d", got, fromFiles)
			}
		})
	}
}

// noFile hides the file of a slice.
type noFile struct{ *fileSource }

func (noFile) File() (vfs.File, int64) { return nil, 0 }

// A slice whose bytes are not there closes the connection: half an answer is worse than none.
func TestRealSliceThatComesUpShort(t *testing.T) {
	f := patternFile(t)
	for name, source := range map[string]func(*atomic.Int32) Source{
		"file ends early":    func(n *atomic.Int32) Source { return &fileSource{f, patternBytesMax - 100, 1 << 20, n} },
		"read ends early":    func(n *atomic.Int32) Source { return noFile{&fileSource{f, patternBytesMax - 100, 1 << 20, n}} },
		"read error":         func(n *atomic.Int32) Source { return brokenSource{&fileSource{f, 0, 1000, n}} },
		"small, ends early":  func(n *atomic.Int32) Source { return &fileSource{f, patternBytesMax - 100, 200, n} },
		"behind other bytes": func(n *atomic.Int32) Source { return brokenSource{&fileSource{f, 0, 100000, n}} },
	} {
		t.Run(name, func(t *testing.T) {
			var released atomic.Int32
			suspected := suspects.Load()
			h := startTCP(t, DefaultConfig(), func(x *Exchange) {
				body := append(x.Buffer(), pattern(70000)...)
				x.ReplyBody(body, []Part{{At: len(body), Source: source(&released)}})
			})
			nc := h.dial()
			mustWrite(t, nc, request(keyFetch, 1, 1, ""))
			if _, _, err := readResponse(nc); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("reading the answer: %v", err)
			}
			nc.Close()
			h.stop()
			if released.Load() != 1 {
				t.Errorf("released %d times", released.Load())
			}
			if n := suspects.Load() - suspected; n != 1 {
				t.Errorf("suspected %d times", n)
			}
			if lines := h.log.lines(); len(lines) != 1 || !strings.Contains(lines[0], "level=ERROR") {
				t.Errorf("log: %q", lines)
			}
		})
	}
}

type brokenSource struct{ *fileSource }

func (brokenSource) File() (vfs.File, int64) { return nil, 0 }

func (brokenSource) ReadAt([]byte, int64) (int, error) { return 0, errors.New("the disk is gone") }

// Slices of answers that never leave are released all the same.
func TestRealSlicesOfLostAnswersAreReleased(t *testing.T) {
	f := patternFile(t)
	var released, made atomic.Int32
	var answering sync.WaitGroup
	h := startTCP(t, DefaultConfig(), func(x *Exchange) {
		body := x.Buffer()
		x.Defer()
		made.Add(1)
		answering.Go(func() { x.ReplyBody(body, []Part{{At: len(body), Source: &fileSource{f, 0, 4 << 20, &released}}}) })
	})
	for range 20 {
		nc := h.dial()
		for i := range 10 {
			mustWrite(t, nc, request(keyProduce, 1, int32(i), "x"))
		}
		nc.Close()
	}
	for h.srv.Stats().Connections > 0 {
		time.Sleep(time.Millisecond)
	}
	answering.Wait()
	h.stop()
	if made.Load() != released.Load() {
		t.Errorf("%d of %d slices were released", released.Load(), made.Load())
	}
}

// A peer that reads little at a time gets each byte of a file once.
func TestRealSliceToSlowReader(t *testing.T) {
	f := patternFile(t)
	var released atomic.Int32
	h := startTCP(t, DefaultConfig(), func(x *Exchange) {
		var parts []Part
		body := x.Buffer()
		for range 2 {
			parts = append(parts, Part{At: len(body), Source: &fileSource{f, 5, patternBytesMax - 5, &released}})
		}
		x.ReplyBody(body, parts)
	})
	nc := h.dial()
	if err := nc.(*net.TCPConn).SetReadBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, nc, request(keyFetch, 1, 1, ""))
	_, got, err := readResponse(slowConn{nc})
	if err != nil {
		t.Fatal(err)
	}
	if want := strings.Repeat(pattern(patternBytesMax)[5:], 2); string(got) != want {
		t.Errorf("%d bytes came that are not the %d of the file", len(got), len(want))
	}
	nc.Close()
	h.stop()
}

// slowConn lets the other side fill the socket before each read.
type slowConn struct{ net.Conn }

func (c slowConn) Read(p []byte) (int, error) {
	time.Sleep(100 * time.Microsecond)
	return c.Conn.Read(p[:min(len(p), 100_000)])
}
