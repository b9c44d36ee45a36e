package copier

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func describe(req *kmsg.FetchRequest) string {
	var named, forgotten []string
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			named = append(named, fmt.Sprintf("%d@%d", p.Partition, p.FetchOffset))
		}
	}
	for _, t := range req.ForgottenTopics {
		forgotten = append(forgotten, fmt.Sprint(t.Partitions[0]))
	}
	slices.Sort(named)
	return fmt.Sprint(req.SessionID, "/", req.SessionEpoch, " ", named, " ", forgotten)
}

func TestSessionNamesOnlyWhatHasChanged(t *testing.T) {
	a := &part{sourceName: "t", key: Key{Partition: 0}}
	b := &part{sourceName: "t", key: Key{Partition: 1}}
	var s session
	for _, step := range []struct {
		why     string
		parts   []fetched
		want    string
		granted int32
	}{
		{"the source keeps no session", []fetched{{part: a}, {part: b}}, "0/0 [0@0 1@0] []", 0},
		{"so all are named again", []fetched{{part: a}, {part: b}}, "0/0 [0@0 1@0] []", 7},
		{"nothing has changed", []fetched{{part: a}, {part: b}}, "7/1 [] []", 7},
		{"one has advanced", []fetched{{part: a, offset: 5}, {part: b}}, "7/2 [0@5] []", 7},
		{"one is left out", []fetched{{part: a, offset: 5}}, "7/3 [] [1]", 7},
		{"it is back", []fetched{{part: a, offset: 5}, {part: b}}, "7/4 [1@0] []", 7},
		{"one was rewound", []fetched{{part: a, offset: 5}, {part: b, generation: 1}}, "7/0 [0@5 1@0] []", 8},
	} {
		if got := describe(s.request(step.parts, fetchBytesMin)); got != step.want {
			t.Fatalf("%s: got %s, want %s", step.why, got, step.want)
		}
		s.succeeded(step.granted)
	}
}
