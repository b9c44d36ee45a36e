package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/history"
	"github.com/moldau/moldau/test/harness/pipeline"
)

const (
	processors = 2
	inputRate  = 20 // records per second
	// txnTimeout is shorter than the longer faults, so that coordinators abort live transactions.
	txnTimeout = 8 * time.Second
)

// transactions is the read-process-write workload of a world.
type transactions struct {
	*pipeline.Pipeline
	cancel     context.CancelFunc
	processors sync.WaitGroup
	writing    [processors]atomic.Bool // whether each has a transaction that it has not begun to end
	verdict    *history.TxnVerdict     // set by finishTransactions
}

func (w *world) startTransactions() error {
	opts := w.clientOptions(w.readers)
	p, err := pipeline.Start(context.Background(), pipeline.Config{Options: opts, Rate: inputRate, Timeout: recoveryMax})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	w.txns = &transactions{Pipeline: p, cancel: cancel}
	opts = append(opts, kgo.TransactionTimeout(txnTimeout), kgo.ProduceRequestTimeout(patience),
		kgo.SessionTimeout(10*time.Second), kgo.RebalanceTimeout(10*time.Second), kgo.HeartbeatInterval(time.Second))
	if !w.power && w.seed%4 == 3 { // a consumer protocol group; legacy processors cannot join one
		opts = append(opts, kgo.ServerSideBalancer())
	}
	for i := range uint64(processors) {
		processor := &pipeline.Processor{
			TransactionalID: fmt.Sprint("processor-", i),
			Legacy:          w.power && i == 0, // other worlds delay requests
			Options:         opts, Rand: rand.New(rand.NewPCG(w.seed, 30+i)), Logf: w.trace.add,
			Record: func(e history.TxnEvent) {
				p.Record(e)
				w.txns.writing[i].Store(e.State == history.TxnOpen)
			},
		}
		w.txns.processors.Go(func() {
			if err := processor.Run(ctx); err != nil {
				w.failf("%s: %w", processor.TransactionalID, err)
			}
		})
	}
	return nil
}

// isMarker reports whether e probably stores a transaction marker. A fault at that moment leaves a
// transaction decided and incomplete, which faults at random times seldom do.
func (t *transactions) isMarker(e vfs.Event) bool {
	for i := range t.writing {
		if t.writing[i].Load() {
			return false
		}
	}
	return e.Op == vfs.OpWrite && strings.Contains(e.Name, pipeline.OutputTopic) && strings.HasSuffix(e.Name, ".log")
}

func (t *transactions) stopProcessors() {
	t.cancel()
	t.processors.Wait()
}

// finishTransactions stops the workload, and checks its history unless the world has already failed.
func (w *world) finishTransactions() {
	defer w.txns.Close()
	if w.failure() != nil {
		w.txns.stopProcessors()
		return
	}
	var err error
	if w.txns.verdict, err = w.txns.Finish(context.Background(), w.txns.stopProcessors); err != nil {
		w.failf("%w", err)
	}
}
