package checksum

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

func random(rng *rand.Rand, n int) []byte {
	p := make([]byte, n)
	for i := range p {
		p[i] = byte(rng.Uint32())
	}
	return p
}

// Any part of what has come has the checksum that the whole part gives, however the bytes came and wherever they lay meanwhile.
func TestSumsOfParts(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var s Sums
	for range 200 {
		s.Reset()
		p := random(rng, rng.IntN(40*step))
		for n := 0; n < len(p); {
			n += 1 + rng.IntN(min(len(p)-n, 5*step))
			s.Extend(bytes.Clone(p[:n]))
		}
		s.Extend(p)
		for range 100 {
			from := rng.IntN(len(p) + 1)
			part := p[from : from+rng.IntN(len(p)-from+1)]
			if got, want := s.Of(part), crc32.Checksum(part, crc32.MakeTable(crc32.Castagnoli)); got != want {
				t.Fatalf("%d bytes from %d of %d: %08x, want %08x", len(part), from, len(p), got, want)
			}
		}
	}
}

// What is not wholly among the bytes that came is read.
func TestSumsOfOtherBytes(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 1))
	p := random(rng, 20*step)
	var s Sums
	s.Extend(p[5*step : 15*step])
	for _, part := range [][]byte{p, p[:8*step], p[4*step : 9*step], p[12*step:], p[:4*step], p[16*step:], p[5*step-1 : 15*step], p[5*step : 15*step+1], random(rng, 5*step), nil} {
		if got := s.Of(part); got != Of(part) {
			t.Errorf("%d bytes: %08x, want %08x", len(part), got, Of(part))
		}
	}
	s.Reset()
	if got := s.Of(p); got != Of(p) {
		t.Errorf("forgotten bytes: %08x, want %08x", got, Of(p))
	}
	if got := (*Sums)(nil).Of(p); got != Of(p) {
		t.Errorf("no sums: %08x, want %08x", got, Of(p))
	}
}

func BenchmarkSums(b *testing.B) {
	p := random(rand.New(rand.NewPCG(3, 1)), 64<<20)
	for _, size := range []int{4 << 10, 16 << 10, 64 << 10, 1 << 20} {
		var s Sums
		s.Extend(p)
		for name, of := range map[string]func([]byte) uint32{"kept": s.Of, "read": Of} {
			b.Run(fmt.Sprintf("%s/%dKiB", name, size>>10), func(b *testing.B) {
				b.SetBytes(int64(size))
				at := 100
				for b.Loop() {
					of(p[at : at+size])
					if at += size; at+size > len(p) {
						at = 100
					}
				}
			})
		}
	}
}
