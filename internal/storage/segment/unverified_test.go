package segment

import (
	"math/rand/v2"
	"testing"
)

// TestUncheckedRanges compares them with a flag for each byte.
func TestUncheckedRanges(t *testing.T) {
	const size = 400
	rng := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var u unverified
		var want [size]bool
		for range 200 {
			from, to := rng.Int64N(size), rng.Int64N(size)
			from, to = min(from, to), max(from, to)+1
			r := byteRange{from, min(to, from+1+rng.Int64N(60))}
			add := rng.IntN(4) == 0
			if add {
				u.add(r)
			} else {
				u.remove(r)
			}
			for i := r.from; i < r.to; i++ {
				want[i] = add
			}
			for i := range want {
				if got := u.overlaps(byteRange{from: int64(i), to: int64(i) + 1}); got != want[i] {
					t.Fatalf("byte %d after %v of %v: %v in %v", i, add, r, got, u.mu.ranges)
				}
			}
		}
	}
}

// TestUncheckedRangesAreBounded: with too many gaps something is checked twice, and nothing is left out.
func TestUncheckedRangesAreBounded(t *testing.T) {
	var u unverified
	u.add(byteRange{from: 0, to: 10_000})
	for i := range int64(1000) {
		u.remove(byteRange{from: 10 * i, to: 10*i + 5})
		if len(u.mu.ranges) > unverifiedRangesMax || !u.overlaps(byteRange{from: 10*i + 5, to: 10*i + 6}) || !u.overlaps(byteRange{from: 9_999, to: 10_000}) {
			t.Fatalf("after %d: %v", i, u.mu.ranges)
		}
	}
}
