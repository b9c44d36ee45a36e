package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func (s *site) health() *admin.Health {
	s.t.Helper()
	h, err := admin.CheckHealth(s.t.Context(), s.Client, s.Client.SeedBrokers()[0], admin.DefaultHealthOptions(time.Minute))
	testclient.Must(s.t, err)
	return h
}

func TestTransactionOfTheSourceDoesNotHang(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t)
		write(t, source.begin("open"), "orders", 0, "a")
		target.link(specFor(source))
		var open []admin.OpenTxn
		wait.For(t, "the transaction is copied", func() (err error) {
			open, err = admin.FindOpenTxns(t.Context(), target.Client, map[admin.TopicPartition]int32{{Topic: "orders"}: 1})
			if len(open) != 1 {
				return fmt.Errorf("the open transactions are %+v (%v)", open, err)
			}
			return nil
		})
		if h := target.health(); !h.Healthy || len(h.StuckTransactions) > 0 {
			t.Errorf("the problems are %+v", h.Problems)
		}

		marker := kadm.TxnMarkers{ProducerID: open[0].ProducerID, ProducerEpoch: open[0].ProducerEpoch}
		marker.Topics.Add("orders", 0)
		written, err := target.Admin.WriteTxnMarkers(t.Context(), marker)
		testclient.Must(t, err)
		if err := written[marker.ProducerID].Topics["orders"].Partitions[0].Err; !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("an abort gives %v", err)
		}
	})
}

func TestHealthReportsALinkThatFails(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t)
		target.link(specFor(source))
		testclient.Must(t, source.Stop(1))
		target.awaitStatus("the link fails", func(s linkapi.Status) bool { return s.Problem != "" })
		h := target.health()
		mustSay(t, h.ApplicationProblems, "link "+linkName+" cannot read its source")
		if !h.Healthy {
			t.Errorf("a link holds up a rolling restart: %+v", h.Problems)
		}
	})
}
