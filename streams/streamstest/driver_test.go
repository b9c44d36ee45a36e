package streamstest_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

var (
	lines  = streams.NewTopic("lines", streams.String, streams.String)
	counts = streams.NewTopic("counts", streams.String, streams.Int64)
)

func wordCount(b *streams.Builder) {
	words := streams.FlatMapValues(streams.From(b, lines), strings.Fields)
	streams.KeyBy(words, func(_, word string) string { return word }).Count("word-counts").Stream().To(counts)
}

func TestStateSurvivesARestartOnAnyNumberOfPartitions(t *testing.T) {
	for _, partitions := range []int{1, 5} {
		d := streamstest.New(t, wordCount, streamstest.Partitions(partitions))
		in, out := streamstest.Input(d, lines), streamstest.Output(d, counts)
		in.Send("1", "to be or")
		d.Restart()
		in.Send("2", "not to be")

		want := map[string]int64{"to": 2, "be": 2, "or": 1, "not": 1}
		if got := streamstest.Latest(out); !maps.Equal(got, want) {
			t.Errorf("%d partitions: output %v, want %v", partitions, got, want)
		}
		q, err := streams.QueryTable[string, int64](d.State(), "word-counts")
		if err != nil {
			t.Fatal(err)
		}
		for word, n := range want {
			if got, found, err := q.Get(word); got != n || !found || err != nil {
				t.Errorf("%d partitions: Get(%q) = %d, %t, %v, want %d", partitions, word, got, found, err, n)
			}
		}
	}
}

func TestCommitEveryCoalesces(t *testing.T) {
	for _, tt := range []struct {
		opts []streamstest.Option
		want []int64
	}{
		{nil, []int64{1, 2, 3, 4, 5}},
		{[]streamstest.Option{streamstest.CommitEvery(2)}, []int64{2, 4, 5}},
	} {
		d := streamstest.New(t, wordCount, tt.opts...)
		for range 5 {
			streamstest.Input(d, lines).Send("", "again")
		}
		d.Commit()
		if got := streamstest.Output(d, counts).Values(); !slices.Equal(got, tt.want) {
			t.Errorf("got %v, want %v", got, tt.want)
		}
	}
}
