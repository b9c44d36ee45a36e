package services

import (
	"bytes"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestExportFailsAtALimitThatWasNotAskedFor(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const defaultLimit = 100_000
		cluster := testcluster.Start(t, embedded.Topic("t", 1))
		f := newRecordsFixture(t, cluster, api.Config{}, nil)
		all := make([]*kgo.Record, defaultLimit+1)
		for i := range all {
			all[i] = &kgo.Record{Topic: "t"}
		}
		cluster.Produce(all...)
		for query, complete := range map[string]bool{"from=oldest": false, "from=1": true, "from=oldest&limit=3": true} {
			body, err := io.ReadAll(f.send("t/export?format=csv&"+query, "").Body)
			if marked := bytes.Contains(body, []byte("EXPORT INCOMPLETE")); marked == complete || (err == nil) != complete {
				t.Errorf("%s: marked as incomplete: %v; the transfer ended with %v", query, marked, err)
			}
		}
	})
}
