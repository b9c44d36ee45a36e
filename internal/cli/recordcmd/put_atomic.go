package recordcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

// markerPoll is how often put --atomic checks whether its markers are written.
const markerPoll = 10 * time.Millisecond

// An atomicPut writes all of its input in one transaction. It holds the acknowledgements back until
// that is committed.
type atomicPut struct {
	id      string // unique, so that concurrent commands do not fence each other
	timeout time.Duration
	report  *putReport
	held    []recordPlace // only if acknowledgements are printed
}

type recordPlace struct {
	partition int32
	offset    int64
}

func newAtomicPut(timeout time.Duration, report *putReport) *atomicPut {
	return &atomicPut{id: "moldau-put-" + rand.Text(), timeout: timeout, report: report}
}

func (a *atomicPut) options() []kgo.Opt {
	return []kgo.Opt{kgo.TransactionalID(a.id), kgo.TransactionTimeout(a.timeout)}
}

func (a *atomicPut) acknowledged(r *kgo.Record) error {
	a.report.topicExists()
	if a.report.json != nil {
		a.held = append(a.held, recordPlace{r.Partition, r.Offset})
	}
	return nil
}

// step bounds a request to the coordinator, which may have to fail over first.
func (a *atomicPut) step(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, remote.DeliveryTimeout(a.report.conn.Timeout))
}

// run commits if produce delivers the whole input, and aborts otherwise.
func (a *atomicPut) run(ctx context.Context, client *kgo.Client, produce func() *putResult) error {
	if err := a.begin(ctx, client); err != nil {
		return err
	}
	result := produce()
	if result.cause == nil && result.inputErr == nil && ctx.Err() != nil {
		result.inputErr = command.ErrInterrupted // the signal may be what ended the input
	}
	ending, cancel := a.step(context.WithoutCancel(ctx))
	defer cancel()
	if result.cause == nil && result.inputErr == nil {
		err := kclient.Commit(ending, client)
		if err == nil {
			a.awaitMarkers(ending, client)
			return errors.Join(a.printHeld(), a.report.finish(ctx, client, result))
		}
		if !txnRejected(err) {
			return fmt.Errorf("the commit was not acknowledged (%s), so either all records are written or none; moldau txn describe %s shows which", admin.ErrorName(err), a.id)
		}
		result.cause = err
	}
	a.abort(ending, client)
	if txnRejected(result.cause) {
		result.inputErr = errors.Join(fmt.Errorf("the broker rejected the transaction (%s); if the input takes longer than %v, raise --transaction-timeout", admin.ErrorName(result.cause), a.timeout), result.inputErr)
		result.cause = nil
	}
	result.written, result.sent = 0, false // nothing counts as written without a commit
	return a.report.finish(ctx, client, result)
}

func (a *atomicPut) begin(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := a.step(ctx)
	defer cancel()
	_, _, err := client.ProducerID(ctx)
	if err == nil {
		err = client.BeginTransaction()
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.InvalidTransactionTimeout):
		return fmt.Errorf("--transaction-timeout %v is above the broker's transaction.max.timeout.ms; lower it", a.timeout)
	case errors.Is(err, kerr.UnsupportedVersion):
		return remote.ExplainTxnsOff(err)
	}
	return fmt.Errorf("cannot begin a transaction (%s); run moldau cluster health to find the cause", admin.ErrorName(err))
}

// txnRejected reports whether err says that the transaction can no longer be committed.
func txnRejected(err error) bool {
	return slices.ContainsFunc([]error{
		kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping, kerr.InvalidTxnState, kerr.TransactionAbortable, kerr.OperationNotAttempted,
	}, func(target error) bool { return errors.Is(err, target) })
}

// abort releases read_committed consumers early. If it fails, the timeout does that.
func (a *atomicPut) abort(ctx context.Context, client *kgo.Client) {
	err := client.AbortBufferedRecords(ctx)
	if err == nil {
		err = client.EndTransaction(ctx, kgo.TryAbort)
	}
	if err == nil {
		a.awaitMarkers(ctx, client)
	} else if !txnRejected(err) {
		a.report.warn(fmt.Sprintf("the transaction could not be aborted (%s); the broker aborts it %v after it began", admin.ErrorName(err), a.timeout))
	}
}

// awaitMarkers lets the next command see the outcome: a coordinator responds to EndTxn before it
// writes the markers. The outcome is final by now, so errors do not matter.
func (a *atomicPut) awaitMarkers(ctx context.Context, client *kgo.Client) {
	for ctx.Err() == nil {
		described, _ := kadm.NewClient(client).DescribeTransactions(ctx, a.id)
		if state := described[a.id].State; state != "PrepareCommit" && state != "PrepareAbort" {
			return
		}
		time.Sleep(markerPoll)
	}
}

func (a *atomicPut) printHeld() error {
	for _, at := range a.held {
		if err := a.report.acknowledged(&kgo.Record{Topic: a.report.topic, Partition: at.partition, Offset: at.offset}); err != nil {
			return err
		}
	}
	return nil
}
