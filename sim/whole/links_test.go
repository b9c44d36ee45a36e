//go:build synctests

package whole

import "testing"

// TestLinks runs the worlds of links of the seeds from FIRST=1 on. SEEDS says how many.
func TestLinks(t *testing.T) {
	keyFile := writeKey(t)
	runCovering(t, seedCount(t, 4), func(seed uint64, loud bool) (Coverage, string, error) {
		return RunLinks(seed, keyFile, loud)
	})
}
