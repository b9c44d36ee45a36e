package api_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
)

func TestExportFailsAtALimitThatWasNotAskedFor(t *testing.T) {
	t.Parallel()
	const defaultLimit = 100_000
	cluster := embedded.Start(t, embedded.Topic("t", 1))
	f := newRecordsFixture(t, cluster, api.Config{}, nil)
	producer, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	all := make([]*kgo.Record, defaultLimit+1)
	for i := range all {
		all[i] = new(kgo.Record)
	}
	if err := producer.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for query, complete := range map[string]bool{"from=oldest": false, "from=1": true, "from=oldest&limit=3": true} {
		body, err := io.ReadAll(f.send("t/export?format=csv&"+query, "").Body)
		if marked := bytes.Contains(body, []byte("EXPORT INCOMPLETE")); marked == complete || (err == nil) != complete {
			t.Errorf("%s: marked as incomplete: %v; the transfer ended with %v", query, marked, err)
		}
	}
}
