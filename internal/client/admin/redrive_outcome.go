package admin

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/client/kclient"
)

// A queue that reads uncommitted records also gives up aborted ones, and a redrive writes outside any
// transaction. Our brokers say in a letter whether its record is of a transaction. The letters of other
// writers do not, so those are refused only if the source topic shows a cause.

const allowAbortedAdvice = "to write it anyway, for all consumers to read, add --allow-aborted"

// checkOutcome refuses a letter whose record may not have been committed.
func (r *redrive) checkOutcome(ctx context.Context, l *Letter, source *redriveTopic) error {
	transactional := letterHeader(l.Record, "transactional") != ""
	if r.AllowAborted || l.ByBroker() && !transactional {
		return nil
	}
	outcome, err := r.outcome(ctx, l, source)
	switch denied := errors.Is(err, kerr.TopicAuthorizationFailed); {
	case denied && transactional:
		return refusef("its record is of a transaction, whose outcome cannot be checked without Read on topic %q; %s", l.Source.Topic, allowAbortedAdvice)
	case denied:
		r.doubt("without Read on topic %q, it was not checked whether the letters are of aborted transactions", l.Source.Topic)
	case err != nil:
		return err
	case outcome == kclient.Aborted:
		return refusef("the transaction of its record was aborted; %s", allowAbortedAdvice)
	case outcome == kclient.Pending:
		return refusef("a transaction is open in %s, so its record may yet be aborted; redrive again when that has ended", l.Source)
	case outcome == kclient.Gone && transactional:
		return refusef("its record is gone, and was of a transaction that may have been aborted; %s", allowAbortedAdvice)
	}
	return nil
}

func (r *redrive) outcome(ctx context.Context, l *Letter, source *redriveTopic) (kclient.Outcome, error) {
	if !source.mayHave(l) {
		return kclient.Gone, nil
	}
	if r.outcomes[l.Source] == nil {
		r.outcomes[l.Source] = &kclient.Outcomes{Reader: r.reader(l.Source)}
	}
	span, err := r.outcomes[l.Source].At(ctx, l.SourceOffset)
	epoch := letterHeader(l.Record, "leader.epoch")
	if span.Outcome != kclient.Pending && epoch != "" && epoch != strconv.Itoa(int(span.LeaderEpoch)) {
		return kclient.Gone, err
	}
	return span.Outcome, err
}
