package server

import (
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/base/synctest"
)

// wantSums checks that what was summed up on the way is what has come, and tells whether there is any.
func wantSums(t testing.TB, x *Exchange) bool {
	t.Helper()
	n := len(x.Body)
	for _, part := range [][]byte{x.Body, x.Body[n/3:], x.Body[n/5 : n/2]} {
		if got, want := x.Sums().Of(part), checksum.Of(part); got != want {
			t.Errorf("request %d: the checksum of %d bytes of %d is %08x, want %08x", x.CorrelationID, len(part), n, got, want)
		}
	}
	return x.Sums() != nil
}

// Frames of any size arrive whole, however they are cut, with answers outstanding or not.
func TestRealFramesArriveWhole(t *testing.T) {
	for _, kind := range []string{"MEM", "TCP"} {
		for _, later := range []bool{false, true} {
			t.Run(kind, func(t *testing.T) {
				summed := 0
				serve := func(x *Exchange) {
					if wantSums(t, x) {
						summed++
					}
					if later {
						x.Defer()
						go echo(x)
						return
					}
					echo(x)
				}
				h := startMem(t, DefaultConfig(), serve)
				if kind == "TCP" {
					h.stop()
					h = startTCP(t, DefaultConfig(), serve)
				}
				nc := h.dial()
				r := rand.New(rand.NewPCG(1, 2))
				all := pattern(9 << 20)
				sizes := []int{0, 1, 100, stashBytesMax, chunkBytes[0] - 30, chunkBytes[0], chunkBytes[0] + 1, chunkBytes[1], chunkBytes[1] + 1, 9 << 20, 50, 70000, 3 << 20, 1}
				for range 100 {
					sizes = append(sizes, r.IntN(200), r.IntN(100000))
				}
				var answered atomic.Int32
				go func() {
					var p []byte
					for i, n := range sizes {
						frame := request(keyProduce, 1, int32(i), all[:n])
						if n >= checksumBytesMin { // the server has the beginning alone, whatever its socket had room for
							nc.Write(p)
							for answered.Load() < int32(i) {
								time.Sleep(time.Millisecond)
							}
							nc.Write(frame[:100])
							for h.srv.appendConns(nil)[0].phase.Load() != phaseFrame {
								time.Sleep(time.Millisecond)
							}
							p, frame = p[:0], frame[100:]
						}
						p = append(p, frame...)
						for len(p) > 0 && r.IntN(3) > 0 {
							n := min(len(p), 1+r.IntN(1+len(p)))
							nc.Write(p[:n])
							p = p[n:]
						}
					}
					nc.Write(p)
				}()
				for i, n := range sizes {
					wantAnswer(t, nc, int32(i), all[:n])
					answered.Add(1)
				}
				nc.Close()
				h.stop()
				if summed != 4 {
					t.Errorf("%d requests were summed up while they came", summed)
				}
			})
		}
	}
}

// TestManyConfigsAtOnce: MirrorMaker 2 has all topics with all of their configs in one request, which is larger than others may be.
func TestManyConfigsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startMem(t, DefaultConfig(), echo)
		nc := h.dial()
		body := pattern(2 * otherRequestBytesMax)
		go nc.Write(request(keyAlterConfigs, 1, 1, body))
		wantAnswer(t, nc, 1, body)
		nc.Close()
		h.stop()
	})
}

// What a connection holds grows with what has come, not with what a length claims.
func TestMemoryGrowsWithBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startMem(t, DefaultConfig(), echo)
		nc := h.dial()
		frame := request(keyProduce, 1, 1, pattern(20<<20))
		sent := 0
		upTo := func(n int) {
			mustWrite(t, nc, frame[sent:n])
			sent = n
			synctest.Wait()
		}
		for _, step := range []struct{ sent, held int }{
			{12, 0}, // stashed
			{stashBytesMax, 0},
			{stashBytesMax + 1, chunkBytes[0]},
			{chunkBytes[0] - 1, chunkBytes[0]},
			{chunkBytes[0], chunkBytes[1]},
			{chunkBytes[1] - 1, chunkBytes[1]},
			{chunkBytes[1], chunkBytes[2]},
			{chunkBytes[2], 4 * chunkBytes[2]},
		} {
			upTo(step.sent)
			if used := h.srv.Stats().MemoryBytes; used > int64(step.held) {
				t.Errorf("%d bytes of a frame have come, %d are held, want %d", step.sent, used, step.held)
			}
		}
		go nc.Write(frame[sent:])
		wantAnswer(t, nc, 1, pattern(20<<20))

		// Who has sent so many bytes is believed that as many come, and not one more.
		synctest.Wait()
		sent = 0
		upTo(chunkBytes[0])
		if used := h.srv.Stats().MemoryBytes; used != int64(len(frame)) {
			t.Errorf("%d bytes are held for a frame like the last one, want %d", used, len(frame))
		}
		go nc.Write(frame[sent:])
		wantAnswer(t, nc, 1, pattern(20<<20))
		synctest.Wait()
		frame, sent = request(keyProduce, 1, 2, pattern(20<<20+1)), 0
		upTo(chunkBytes[0])
		if used := h.srv.Stats().MemoryBytes; used > int64(chunkBytes[1]) {
			t.Errorf("%d bytes are held for a frame that is larger than any before, want %d", used, chunkBytes[1])
		}
		go nc.Write(frame[sent:])
		wantAnswer(t, nc, 2, pattern(20<<20+1))
		nc.Close()
		h.stop()
	})
}

// The budget holds whatever many connections send, but for the chunks of one frame, and
// everyone gets through.
func TestBudgetOverAllConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := DefaultConfig()
		config.MemoryBytes = memoryBytesMin
		var mu sync.Mutex
		most := int64(0)
		var h *harness
		h = startMem(t, config, func(x *Exchange) {
			mu.Lock()
			most = max(most, h.srv.Stats().MemoryBytes)
			mu.Unlock()
			if x.Key == keyProduce {
				x.NoReply()
				return
			}
			echo(x)
		})
		body := pattern(12 << 20)
		done := make(chan struct{})
		const conns = 6
		for range conns {
			go func() {
				nc := h.dial()
				for i := range 2 {
					nc.Write(request(keyProduce, 1, int32(i), body))
					nc.Write(request(keyMetadata, 1, int32(i), "end"))
					wantAnswer(t, nc, int32(i), "end")
				}
				nc.Close()
				done <- struct{}{}
			}()
		}
		for range conns {
			<-done
		}
		if limit := config.MemoryBytes + int64(12<<20+1<<10+chunkBytes[2]); most > limit || most < config.MemoryBytes/2 {
			t.Errorf("at most %d bytes were held, the budget is %d", most, config.MemoryBytes)
		}
		h.stop()
	})
}

// Peers that begin frames and stop are closed, and those who wait for memory go on.
func TestStalledFramesMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := DefaultConfig()
		config.MemoryBytes = memoryBytesMin
		h := startMem(t, config, echo)
		var stalled []net.Conn
		for range memoryBytesMin/chunkBytes[0] + 10 {
			nc := h.dial()
			stalled = append(stalled, nc)
			go nc.Write(request(keyProduce, 1, 1, pattern(1000000))[:stashBytesMax*2])
		}
		synctest.Wait()
		begin := time.Now()
		nc := h.dial()
		go nc.Write(request(keyMetadata, 1, 7, "hello"))
		wantAnswer(t, nc, 7, "hello")
		if d := time.Since(begin); d > pressureStallTimeout+2*sweepInterval {
			t.Errorf("an answer after %v", d)
		}
		for _, nc := range append(stalled, nc) {
			nc.Close()
		}
		h.stop()
	})
}

// Large frames that come slowly leave memory to others: ordinary requests are served at once, and where large ones wait
// for it, whoever is too slow is closed.
func TestSlowFramesMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := DefaultConfig()
		config.MemoryBytes = memoryBytesMin
		h := startMem(t, config, echo)
		large := pattern(1000000)
		var senders sync.WaitGroup
		for range memoryBytesMin / chunkBytes[1] {
			nc := h.dial()
			defer nc.Close()
			senders.Go(func() {
				frame := request(keyProduce, 1, 1, large)
				begun := 2 * chunkBytes[0]
				_, err := nc.Write(frame[:begun])
				for ; err == nil; begun++ {
					time.Sleep(pressureStallTimeout - sweepInterval)
					_, err = nc.Write(frame[begun : begun+1])
				}
			})
		}
		time.Sleep(stallTimeout)
		begin := time.Now()
		nc := h.dial()
		defer nc.Close()
		go nc.Write(request(keyMetadata, 1, 7, "hello"))
		wantAnswer(t, nc, 7, "hello")
		if d := time.Since(begin); d > 0 {
			t.Errorf("an ordinary answer after %v", d)
		}
		go nc.Write(request(keyProduce, 1, 8, large))
		wantAnswer(t, nc, 8, large)
		if d := time.Since(begin); d > pressureStallTimeout+2*sweepInterval {
			t.Errorf("a large answer after %v", d)
		}
		if lines := h.log.lines(); !strings.Contains(lines[0], errReadSlow.Error()) {
			t.Errorf("log: %q", lines)
		}
		h.stop()
		senders.Wait()
	})
}

// Peers that take their answers slowly leave memory to others: they hold none for what comes from files, and where others wait for what
// the answers themselves take, whoever is too slow is closed.
func TestSlowReadersMakeRoom(t *testing.T) {
	f := patternFile(t)
	var released atomic.Int32
	for _, tc := range []struct {
		name    string
		readers int
		answer  func(x *Exchange)
		waiter  int // bytes of the request that others send
		within  time.Duration
	}{
		{"slices", memoryBytesMin/chunkBytes[0] + 1, func(x *Exchange) {
			body := x.Buffer()
			x.ReplyBody(body, []Part{{At: len(body), Source: noFile{&fileSource{f, 0, 1 << 20, &released}}}})
		}, 5, 0},
		{"encoded", memoryBytesMin>>20 + 1, func(x *Exchange) {
			x.ReplyBody(append(x.Buffer(), pattern(1<<20)...), nil)
		}, chunkBytes[0], pressureStallTimeout + 2*sweepInterval},
		{"small", memoryBytesMin/(79<<10) + 1, func(x *Exchange) {
			x.ReplyBody(append(x.Buffer(), pattern(79<<10)...), nil)
		}, 5, pressureStallTimeout + 2*sweepInterval},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				config := DefaultConfig()
				config.MemoryBytes = memoryBytesMin
				h := startMem(t, config, func(x *Exchange) {
					if x.Key == keyFetch {
						tc.answer(x)
						return
					}
					echo(x)
				})
				var readers sync.WaitGroup
				for range tc.readers {
					nc := h.dial()
					defer nc.Close()
					readers.Go(func() {
						_, err := nc.Write(request(keyFetch, 1, 1, "x"))
						for p := make([]byte, 64<<10); err == nil; _, err = io.ReadFull(nc, p) {
							time.Sleep(stallTimeout / 2)
						}
					})
				}
				time.Sleep(time.Second)
				begin := time.Now()
				nc := h.dial()
				defer nc.Close()
				go nc.Write(request(keyMetadata, 1, 7, pattern(tc.waiter)))
				wantAnswer(t, nc, 7, pattern(tc.waiter))
				if d := time.Since(begin); d > tc.within {
					t.Errorf("an answer after %v", d)
				}
				readers.Wait()
				h.stop()
			})
		})
	}
}

// slowReader takes streamWriteBytes in 200 ms: faster than it has to while others wait for what an answer of memoryBytesMin keeps.
type slowReader struct{ io.Reader }

func (r slowReader) Read(p []byte) (int, error) {
	time.Sleep(200 * time.Millisecond)
	return r.Reader.Read(p)
}

// TestSteadyReadersMakeRoom: large answers that leave slowly, yet fast enough, keep no ordinary request waiting.
func TestSteadyReadersMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := DefaultConfig()
		config.MemoryBytes = memoryBytesMin
		h := startMem(t, config, func(x *Exchange) {
			if x.Key == keyFetch {
				x.ReplyBody(append(x.Buffer(), pattern(memoryBytesMin)...), nil)
				return
			}
			echo(x)
		})
		var readers sync.WaitGroup
		for range 2 {
			nc := h.dial()
			defer nc.Close()
			mustWrite(t, nc, request(keyFetch, 1, 1, "x"))
			readers.Go(func() { wantAnswer(t, slowReader{nc}, 1, pattern(memoryBytesMin)) })
		}
		time.Sleep(3 * time.Second)
		begin := time.Now()
		nc := h.dial()
		defer nc.Close()
		go nc.Write(request(keyMetadata, 1, 7, "hello"))
		wantAnswer(t, nc, 7, "hello")
		if d := time.Since(begin); d > 0 {
			t.Errorf("an answer after %v", d)
		}
		readers.Wait()
		h.stop()
	})
}

// lateSource is a slice on a disk that takes its time.
type lateSource struct {
	noFile
	wait time.Duration
}

func (s lateSource) ReadAt(p []byte, off int64) (int, error) {
	time.Sleep(s.wait)
	return s.noFile.ReadAt(p, off)
}

// That others wait for memory is no reason to close a peer that waits itself, holds hardly any, or paused before they did.
func TestReadersThatKeepNobodyWaiting(t *testing.T) {
	const rest = 100
	f := patternFile(t)
	var released atomic.Int32
	for _, tc := range []struct {
		name          string
		encoded       int
		disk, peer    time.Duration // how long each makes the answer wait
		others, until time.Duration // when others wait for memory
	}{
		{"the disk is slow", 2 * chunkBytes[0], 10 * time.Second, 0, 0, 11 * time.Second},
		{"a small answer", 2 * stashBytesMax, 0, 20 * time.Second, 0, 21 * time.Second},
		{"a short wait", 1 << 20, 0, 8 * time.Second, 6500 * time.Millisecond, 7500 * time.Millisecond},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				config := DefaultConfig()
				config.MemoryBytes = memoryBytesMin
				h := startMem(t, config, func(x *Exchange) {
					if x.Key != keyFetch {
						echo(x)
						return
					}
					body := append(x.Buffer(), pattern(tc.encoded)...)
					x.ReplyBody(body, []Part{{At: len(body), Source: lateSource{noFile{&fileSource{f, 0, rest, &released}}, tc.disk}}})
				})
				nc, other := h.dial(), h.dial()
				defer nc.Close()
				defer other.Close()
				mustWrite(t, nc, request(keyFetch, 1, 1, "x"))
				answer := make(chan error, 1)
				go func() {
					time.Sleep(tc.peer)
					_, body, err := readResponse(nc)
					if err == nil && string(body) != pattern(tc.encoded)+pattern(rest) {
						err = io.ErrUnexpectedEOF
					}
					answer <- err
				}()
				synctest.Wait()
				time.Sleep(tc.others)
				for range memoryBytesMin / chunkBytes[0] {
					h.srv.memory.charge(chunkBytes[0])
				}
				mustWrite(t, other, request(keyMetadata, 1, 7, "hello"))
				time.Sleep(tc.until - tc.others)
				if !h.srv.memory.underPressure() {
					t.Error("nobody waits for memory")
				}
				for range memoryBytesMin / chunkBytes[0] {
					h.srv.memory.discharge(chunkBytes[0])
				}
				wantAnswer(t, other, 7, "hello")
				if err := <-answer; err != nil {
					t.Errorf("%v: %q", err, h.log.lines())
				}
				h.stop()
			})
		})
	}
}

// A connection that waits for a request holds no memory of the budget, also after large ones.
func TestRealIdleConnectionHoldsNothing(t *testing.T) {
	h := startTCP(t, DefaultConfig(), echo)
	nc := h.dial()
	for i, n := range []int{10, 2 << 20, 100000, 1} {
		body := pattern(n)
		go nc.Write(request(keyProduce, 1, int32(i), body))
		wantAnswer(t, nc, int32(i), body)
	}
	for h.srv.Stats().MemoryBytes != 0 {
		time.Sleep(time.Millisecond) // until the reader has found that nothing more is there
	}
	nc.Close()
	h.stop()
}

// Whoever has a large chunk gives it up behind the frame that needed it: where others wait for memory, and where a handler waits long.
func TestLargeChunksAreGivenUp(t *testing.T) {
	for name, others := range map[string]int32{"others wait": 1, "a handler waits": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var h *harness
				var held []int64
				h = startMem(t, DefaultConfig(), func(x *Exchange) {
					body := string(x.Body)
					switch x.Key {
					case keyProduce:
						h.srv.memory.waiting[largeLane].Add(others)
					case keyFetch:
						if others == 0 {
							x.Park()
						}
						held = append(held, h.srv.Stats().MemoryBytes)
					}
					x.ReplyBody(append(x.Buffer(), body...), nil)
				})
				nc := h.dial()
				large, small := pattern(900_000), pattern(10_000)
				frames := request(keyProduce, 1, 0, large)
				for id := range int32(3) {
					frames = append(frames, request(keyFetch, 1, 1+id, small)...)
				}
				go nc.Write(frames)
				wantAnswer(t, nc, 0, large)
				for id := range int32(3) {
					wantAnswer(t, nc, 1+id, small)
				}
				if held[0] != int64(chunkBytes[0]) {
					t.Errorf("%d bytes are held behind a large frame, want %d", held[0], chunkBytes[0])
				}
				h.srv.memory.waiting[largeLane].Add(-others)
				nc.Close()
				h.stop()
			})
		})
	}
}

// The body of a request stays what it is until its answer, however far the reader has gone.
func TestBodiesOutliveTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var later []*Exchange
		h := startMem(t, DefaultConfig(), func(x *Exchange) {
			x.Defer()
			later = append(later, x)
		})
		nc := h.dial()
		small, large := pattern(10000), pattern(500000)
		mustWrite(t, nc, request(keyProduce, 1, 1, small))
		mustWrite(t, nc, request(keyProduce, 1, 2, large))
		synctest.Wait()
		if used, want := h.srv.Stats().MemoryBytes, int64(chunkBytes[0]+chunkBytes[1]); used != want {
			t.Errorf("%d bytes are held for two requests, want the two chunks that they are in, %d", used, want)
		}
		other := h.dial()
		mustWrite(t, other, request(keyProduce, 1, 3, pattern(600000)[100000:]))
		synctest.Wait()
		if string(later[0].Body) != small || string(later[1].Body) != large {
			t.Error("a body has changed before its answer")
		}
		for _, x := range later {
			go x.NoReply()
		}
		synctest.Wait()
		if used := h.srv.Stats().MemoryBytes; used != 0 {
			t.Errorf("%d bytes are held after the answers", used)
		}
		nc.Close()
		other.Close()
		h.stop()
	})
}
