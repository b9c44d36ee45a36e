package cluster

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// transact writes a record in a transaction, and returns the request with which a restored job commits that again.
func (s *site) transact(id string, commit kgo.TransactionEndTry) kmsg.EndTxnRequest {
	s.t.Helper()
	client := s.begin(id)
	write(s.t, client, "orders", 0, id)
	producer, epoch, err := client.ProducerID(s.t.Context())
	testclient.Must(s.t, err)
	end(s.t, client, commit)
	return kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Commit: true}
}

func (s *site) mustEnd(req kmsg.EndTxnRequest, want error) {
	s.t.Helper()
	var got error
	wait.NoError(s.t, func() error {
		resp, err := req.RequestWith(s.t.Context(), s.Client)
		if err != nil {
			return err
		}
		got = kerr.ErrorForCode(resp.ErrorCode)
		if kerr.IsRetriable(got) || errors.Is(got, kerr.ConcurrentTransactions) { // as clients do
			return got
		}
		return nil
	})
	if !errors.Is(got, want) {
		s.t.Errorf("the commit of %s gets %v, want %v", req.TransactionalID, got, want)
	}
}

func TestSourcesTransactionCanBeCommittedAgain(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t)
		committed, aborted := source.transact("committed", kgo.TryCommit), source.transact("aborted", kgo.TryAbort)
		target.link(specFor(source))
		target.do(linkapi.Command{Op: linkapi.OpPromote})

		target.mustEnd(committed, nil)
		target.mustEnd(aborted, kerr.InvalidProducerIDMapping)
		committed.ProducerID++
		target.mustEnd(committed, kerr.InvalidProducerIDMapping)
		target.mustEnd(source.transact("left behind", kgo.TryCommit), kerr.InvalidProducerIDMapping)
		target.mustHave("orders", "0@0=committed")
	})
}
