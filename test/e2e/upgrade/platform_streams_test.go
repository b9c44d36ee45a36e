//go:build upgrade && linux

package upgrade

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// buildStreamsApp builds a program in testdata against a source tree. Go leaves a current binary alone.
func buildStreamsApp(t *testing.T, name, source, into string) string {
	program, err := filepath.Abs(filepath.Join("testdata", name, "main.go"))
	must(t, err)
	binary := filepath.Join(into, name)
	must(t, run(source, "go", "build", strictLink, "-o", binary, program))
	return binary
}

// streamsRound adds one to the count of each word, in a store and in a window. From 0.3.0 on, the group
// loses its offsets after a clean stop, so that only the journal has the positions.
func streamsRound(r *round) {
	words := []string{"a", "b", "c", "d", "e", "f"}
	if r.number == 0 {
		r.createTopic("words", 2)
		r.createTopic("counts", 1)
	}
	if r.number > 0 && r.ended == cleanStop && r.release.atLeast("0.3.0") {
		r.awaitAdmin("the group is deleted", func(ctx context.Context, admin *kadm.Client) error {
			_, err := admin.DeleteGroup(ctx, "counter")
			return err
		})
	}
	var records []*kgo.Record
	want := map[string]string{}
	for i, word := range words {
		records = append(records, &kgo.Record{Topic: "words", Partition: int32(i % 2), Value: []byte(word)})
		want["total "+word], want["window "+word] = strconv.Itoa(r.number+1), strconv.Itoa(r.number+1)
	}
	r.produce(records)
	metrics := r.extraAddress(streamsPort)
	r.startProcess("streams", r.version.streamsApp, r.Addresses(), r.path("streams-state"), metrics)
	r.awaitLatest("counts", want)
	if r.ended == cleanStop {
		scrape, err := request(r.ctx, "GET", "http://"+metrics, nil)
		must(r.t, err)
		if !strings.Contains(string(scrape), "\nmoldau_streams_restored_records_total{app=\"counter\"} 0\n") {
			r.t.Errorf("the state came from the changelogs, although the state directory had it:\n%s", scrape)
		}
	}
}
