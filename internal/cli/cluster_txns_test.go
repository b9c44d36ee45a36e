package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/embedded"
)

func TestHealthNamesStuckTransactions(t *testing.T) {
	t.Parallel()
	c := startCluster(t, unverified, embedded.Topic("t", 2))
	c.beginTxn("open", "a")
	c.ok("", "cluster", "health")
	c.hang(1, hangingProducerID)
	got := c.run("", "cluster", "health", "-o", "json")
	h := decodeJSON[health](t, got.stdout)
	want := problem{"the last stable offset of t-1 cannot pass 0, so read_committed consumers wait: producer 9000 has a hanging transaction there",
		"run moldau txn abort t --partition 1 --start-offset 0"}
	if got.status != statusError || len(h.Problems) != 1 || h.Problems[0] != want || len(h.StuckTransactions) != 1 || h.StuckTransactions[0].ProducerID != hangingProducerID {
		t.Fatalf("%+v", got)
	}
	c.ok("", strings.Fields(want.Do)[2:]...)
	c.ok("", "cluster", "health")

	topics, err := fetchTopics(t.Context(), c.client, nil)
	if err != nil {
		t.Fatal(err)
	}
	var later health
	later.judgeTxns(findStuckTxns(t.Context(), c.client, topics, time.Now().Add(time.Hour)))
	if len(later.Problems) != 1 || !strings.Contains(later.Problems[0].What, `(transactional id "open") has a transaction in state Ongoing that is past its timeout`) {
		t.Errorf("an hour later: %+v", later.Problems)
	}
}
