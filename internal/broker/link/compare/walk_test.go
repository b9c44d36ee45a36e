package compare

import (
	"errors"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestDifferences(t *testing.T) {
	for _, c := range []struct{ name, source, target, want string }{
		{"equal", "a=1,b=1 +a=2 commit !a=3 abort ?a=4", "a=1,b=1 +a=2 commit !a=3 abort ?a=4", ""},
		{"another value", "a=1 b=1,c=1", "a=1 b=1,c=2", "another record at offset 2"},
		{"another batch", "a=1 b=1", "a=1 +b=1", "another batch at offset 1"},
		{"another marker", "commit", "abort", "another record at offset 0"},
		{"committed only here", "!a=1 -", "+a=1 -", "committed here, and aborted on the source"},
		{"aborted only here", "+a=1 -", "!a=1 -", "aborted here, and committed on the source"},
		{"the marker is not copied yet", "!a=1 abort", "?a=1", ""},
		{"replaced on the source", "-,b=1 - a=3", "a=1,b=1 a=2 a=3", ""},
		{"replaced here", "a=1,b=1 a=2 a=3", "-,b=1 - a=3", ""},
		{"replaced within a batch", "-,a=2", "a=1,a=2", ""},
		{"replaced by what is not copied yet", "- b=1 c=1 a=2", "a=1 b=1", ""},
		{"replaced by a transaction that is open here", "- +a=2 commit", "a=1 ?a=2", ""},
		{"deleted on both sides", "- - b=1", "a=1 a= b=1", ""},
		{"purged here", "a=1 a= b=1", "- - b=1", ""},
		{"aborted and keyless records, and markers", "- - - b=1", "!a=1 abort =1 b=1", ""},
		{"the tombstone was missed", "- b=1 - c=1", "a=1 b=1 - c=1", "offset 0 that is live here, and gone on the source"},
		{"the last value is lost", "- - b=1", "a=1 a=2 b=1", "offset 1 that is live here"},
		{"an aborted record replaces nothing", "- !a=2 abort", "a=1 !a=2 abort", "offset 0 that is live here"},
		{"nor does an open one", "- ?a=2", "a=1 ?a=2", "offset 0 that is live here"},
		{"only the source has the tombstone", "a=1 a= b=1", "a=1 - b=1", "offset 0 that is live here"},
		{"a value is missing here", "a=1 b=1", "- b=1", "offset 0 that is live on the source, and gone here"},
	} {
		for _, suspectsMax := range []int{1, suspectsMax} {
			source, target := parse(t, c.source), parse(t, c.target)
			result, err := partitionOf(source, target).compare(t.Context(), Range{End: min(source.end, target.end), Compacted: true}, suspectsMax)
			got := strings.Join(result.Differences, "; ")
			if err != nil || result.Undecided || (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("%s, with room for %d: got %+v (%v), want %q", c.name, suspectsMax, result, err, c.want)
			}
		}
	}
}

func compareAll(t *testing.T, source, target *fakeLog, compacted bool) Result {
	t.Helper()
	result, err := partitionOf(source, target).Compare(t.Context(), Range{End: target.end, Compacted: compacted})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestTopicThatIsNotCompactedHasNoGaps(t *testing.T) {
	result := compareAll(t, parse(t, "a=1 a=2"), parse(t, "- a=2"), false)
	if len(result.Differences) != 1 || !strings.Contains(result.Differences[0], "offset 0 only on the source") {
		t.Fatalf("got %+v", result)
	}
}

func TestOpenTombstoneLeavesTheResultUndecided(t *testing.T) {
	if result := compareAll(t, parse(t, "- - commit"), parse(t, "a=1 ?a="), true); !result.Undecided || result.Differences != nil {
		t.Fatalf("got %+v", result)
	}
}

func TestRetentionMovesOnMeanwhile(t *testing.T) {
	source, target := parse(t, "a=1 b=1 c=1 d=1"), parse(t, "a=1 b=1 c=1 d=1")
	source.before = func(from ids.Offset) error {
		if from == 1 {
			source.start = 3
		}
		return nil
	}
	if result := compareAll(t, source, target, false); result.Records != 2 || result.Differences != nil {
		t.Fatalf("got %+v", result)
	}
}

func TestTombstoneIsPurgedHereMeanwhile(t *testing.T) {
	source, target := parse(t, "- b=1 - c=1"), parse(t, "a=1 b=1 a= c=1")
	target.before = func(from ids.Offset) error {
		if from == 1 {
			target.batches = source.batches
		}
		return nil
	}
	if result := compareAll(t, source, target, true); result.Compacted != 1 || result.Differences != nil {
		t.Fatalf("got %+v", result)
	}
}

func TestSourceIsReadOnceWhateverTheSuspects(t *testing.T) {
	const keys = "a=1 b=1 c=1 d=1 e=1 f=1 "
	source, target := parse(t, "- - - - - - "+keys), parse(t, keys+keys)
	result, err := partitionOf(source, target).compare(t.Context(), Range{End: target.end, Compacted: true}, 2)
	if err != nil || result.Differences != nil || result.Records != 6 || result.Compacted != 6 || source.fetches != 6 {
		t.Fatalf("got %+v (%v) in %d fetches", result, err, source.fetches)
	}
}

func TestWhatCannotBeReadIsAnError(t *testing.T) {
	failure := errors.New("no leader")
	source, target := parse(t, "a=1 b=1"), parse(t, "a=1 b=1")
	source.before = func(from ids.Offset) error { return map[ids.Offset]error{1: failure}[from] }
	if _, err := partitionOf(source, target).Compare(t.Context(), Range{End: 2}); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
	source.before = nil
	target.batches[1][len(target.batches[1])-2]++
	if _, err := partitionOf(source, target).Compare(t.Context(), Range{End: 2}); err == nil {
		t.Error("a damaged batch has passed")
	}
}
