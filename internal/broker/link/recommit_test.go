package link

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Flink takes PRODUCER_FENCED for a lost transaction and goes on, so only an id that was used again may get it.
func TestJudgeRecommit(t *testing.T) {
	const producer, epoch = 7, 3
	for _, c := range []struct {
		state string
		epoch int16
		want  error
	}{
		{state: "CompleteCommit", epoch: epoch},
		{state: "CompleteCommit", epoch: epoch + 1},
		{state: "PrepareCommit", epoch: epoch, want: kerr.ConcurrentTransactions},
		{state: "PrepareCommit", epoch: epoch + 1, want: kerr.ConcurrentTransactions},
		{state: "PrepareAbort", epoch: epoch + 1, want: kerr.ConcurrentTransactions},
		{state: "PrepareCommit", epoch: epoch + 2, want: kerr.ProducerFenced},
		{state: "CompleteCommit", epoch: epoch + 2, want: kerr.ProducerFenced},
		{state: "Ongoing", epoch: epoch + 1, want: kerr.ProducerFenced},
		{state: "CompleteCommit", epoch: epoch - 1, want: kerr.TransactionalIDNotFound},
	} {
		found := kmsg.DescribeTransactionsResponseTransactionState{State: c.state, ProducerID: producer, ProducerEpoch: c.epoch}
		if got := judgeRecommit(found, producer, epoch); !errors.Is(got, c.want) {
			t.Errorf("%s in epoch %d: got %v, want %v", c.state, c.epoch, got, c.want)
		}
	}
}
