package services

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
)

// BenchmarkLists reads a cluster with 10,000 topics, and 1,000 groups that each lag in one of them.
func BenchmarkLists(b *testing.B) {
	cluster := testcluster.Start(b)
	populate(b, cluster, 10_000, 1000)
	a := api.New(api.Config{})
	defer a.Close()
	ctx := api.WithCaller(b.Context(), &api.Caller{Kafka: cluster.ClientOptions("")})
	for _, path := range []string{"topics", "topics?details=false", "groups", "groups/g0", "cluster", "cluster/health", "transactions"} {
		b.Run(path, func(b *testing.B) {
			for b.Loop() {
				w := httptest.NewRecorder()
				a.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, api.Prefix+"/"+path, nil))
				if body := w.Body.String(); w.Code != http.StatusOK || !strings.Contains(body, `"warnings":[]`) {
					b.Fatalf("status %d: %s", w.Code, body[max(0, len(body)-500):])
				}
			}
		})
	}
}

func populate(b *testing.B, cluster *testcluster.Cluster, topics, groups int) {
	adm, names := cluster.Admin, make([]string, topics)
	for i := range names {
		names[i] = "t" + strconv.Itoa(i)
	}
	for batch := range slices.Chunk(names, 1000) {
		created, err := adm.CreateTopics(b.Context(), 1, 1, nil, batch...)
		if err = errors.Join(err, created.Error()); err != nil {
			b.Fatal(err)
		}
	}
	var records []*kgo.Record
	for _, topic := range names[topics-groups:] {
		records = append(records, &kgo.Record{Topic: topic})
	}
	cluster.Produce(records...)
	for i, r := range records {
		var offsets kadm.Offsets
		offsets.AddOffset(r.Topic, 0, 0, -1)
		if err := adm.CommitAllOffsets(b.Context(), "g"+strconv.Itoa(i), offsets); err != nil {
			b.Fatal(err)
		}
	}
}
