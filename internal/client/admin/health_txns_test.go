package admin_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
)

func TestOverdueTransactionIsStuck(t *testing.T) {
	t.Parallel()
	client, err := kgo.NewClient(kgo.SeedBrokers(embedded.Start(t, embedded.Topic("t", 1)).Addrs()...),
		kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	err = errors.Join(client.BeginTransaction(), client.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	topics, fetchErr := admin.FetchTopics(t.Context(), client, nil)
	if err != nil || fetchErr != nil {
		t.Fatal(err, fetchErr)
	}
	later := admin.JudgeTxnsAt(t.Context(), client, topics, time.Now().Add(time.Hour))
	if len(later.Problems) != 1 || !strings.Contains(later.Problems[0].What, `(transactional id "open") has a transaction in state Ongoing that is past its timeout`) {
		t.Errorf("an hour later: %+v", later.Problems)
	}
}
