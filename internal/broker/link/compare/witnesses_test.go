package compare

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func prove(t *testing.T, source, target *fakeLog) *Witnesses {
	t.Helper()
	w, p := NewWitnesses(0), partitionOf(source, target)
	if err := w.Scan(t.Context(), p, target.stable, math.MaxInt); err != nil {
		t.Fatal(err)
	}
	if err := w.Ask(t.Context(), p); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestWitnessesProve(t *testing.T) {
	for _, c := range []struct {
		name, source, target string
		start, want          ids.Offset
	}{
		{"nothing while the source has all", "a=1 a=2 b= !c=1 abort", "a=1 a=2 b= !c=1 abort", 0, 0},
		{"the first record that replaces", "- a=2 a=3", "a=1 a=2 a=3", 0, 2},
		{"the end of its batch", "- a=2,b=1 b=2", "a=1 a=2,b=1 b=2", 0, 3},
		{"a committed one", "- - - a=3 a=4", "a=1 !a=2 abort a=3 a=4", 0, 4},
		{"aborted records", "a=1 - abort !c=1 abort", "a=1 !b=1 abort !c=1 abort", 0, 2},
		{"keyless records", "a=1 - b=1", "a=1 =1 b=1", 0, 2},
		{"a purged tombstone, but not its successor", "- b=1 a=1", "a= b=1 a=1", 0, 1},
		{"markers without records", "+a=1 commit - commit", "+a=1 commit commit commit", 0, 3},
		{"nothing above what retention has deleted", "- - - b=1 a=3", "a=1 a=2 b=0 b=1 a=3", 3, 2},
	} {
		source := parse(t, c.source)
		source.start = c.start
		if got := prove(t, source, parse(t, c.target)).Proven(); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

func TestUniqueKeysCostTheSourceNothing(t *testing.T) {
	source := parse(t, "a=1 +b=1 commit")
	if w := prove(t, source, parse(t, "a=1 +b=1 commit")); w.Waiting() || source.fetches > 0 {
		t.Fatalf("it has sent %d fetches, and waits: %t", source.fetches, w.Waiting())
	}
}

// Each key is written twice, far apart, and the source has compacted up to the middle of the second round.
func TestFewFetchesFindTheCleanerAmongManyKeys(t *testing.T) {
	const keys, cleaned = 4000, 6000
	var theirs, ours strings.Builder
	for o := range 2 * keys {
		word := fmt.Sprintf("k%d=1 ", o%keys)
		ours.WriteString(word)
		if o+keys < cleaned {
			word = "- "
		}
		theirs.WriteString(word)
	}
	source := parse(t, theirs.String())
	w := prove(t, source, parse(t, ours.String()))
	if w.Proven() > cleaned || w.Proven() < cleaned-keys/10 || source.fetches > 10 || len(w.spread) > 2*keysMax {
		t.Fatalf("%d fetches prove %d, with a sample of %d keys", source.fetches, w.Proven(), len(w.spread))
	}
}
