package oracle

import (
	"slices"
	"testing"

	"github.com/moldau/moldau/streams"
)

func TestStreams(t *testing.T) {
	eachRecording(t, "streams", streamCases, func(t *testing.T, r recording) {
		if r.name == "repartition" {
			r.want = withNullKeys(r)
		}
		r.compare(t, "without restarts", r.replay(t, nil))
	})
}

// withNullKeys returns Java's output with the records that its repartition drops and ours keeps.
func withNullKeys(r recording) []line {
	want := slices.Clone(r.want)
	for _, in := range r.input {
		if in.key == null {
			in.topic = out.Name()
			want = append(want, in)
		}
	}
	slices.SortFunc(want, func(a, b line) int { return a.number - b.number })
	return want
}

var streamCases = cases{
	"copy": func(b *streams.Builder) { stream(b, "a").To(out) },
	"filter": func(b *streams.Builder) {
		stream(b, "a").Filter(func(k, v string) bool { return even(k, v) || k == "" }).To(out)
	},
	"map-values": func(b *streams.Builder) {
		streams.TryMapValues(stream(b, "a"), func(k, v string) (string, error) { return v + k, nil }).To(out)
	},
	"flat-map-values": func(b *streams.Builder) { streams.FlatMapValues(stream(b, "a"), copies).To(out) },
	"map": func(b *streams.Builder) {
		streams.Map(stream(b, "a"), func(k, v string) (string, string) { return v, "k" + k }).To(out)
	},
	"flat-map": func(b *streams.Builder) {
		streams.FlatMap(stream(b, "a"), func(k, v string) (pairs []streams.Pair[string, string]) {
			for _, c := range copies(v) {
				pairs = append(pairs, streams.Pair[string, string]{Key: c + k, Value: v})
			}
			return pairs
		}).To(out)
	},
	"key-by":      func(b *streams.Builder) { streams.KeyBy(stream(b, "a"), digit).To(out) },
	"peek":        func(b *streams.Builder) { stream(b, "a").Peek(func(_, _ string) {}).To(out) },
	"repartition": func(b *streams.Builder) { stream(b, "a").Repartition("spread", 0).To(out) },
	"branch": func(b *streams.Builder) {
		branches := stream(b, "a").Branch(even, func(k, _ string) bool { return k == "1" })
		for i, name := range []string{"out", "out2", "out3"} {
			branches[i].To(topic(name))
		}
	},
	"merge": func(b *streams.Builder) { stream(b, "a").Merge(stream(b, "b")).To(out) },
}

// copies returns none, one or two values, depending on the digit.
func copies(value string) []string {
	return []string{value + "x", value + "y"}[:(value[len(value)-1]-'0')%3]
}
