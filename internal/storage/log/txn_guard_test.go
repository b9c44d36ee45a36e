package log

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func openTxnLog(t *testing.T) *Log {
	t.Helper()
	fs := vfs.NewMem()
	if err := fs.MkdirAll("/data"); err != nil {
		t.Fatal(err)
	}
	l, closer, err := OpenOne(OneConfig{
		FS: fs, Dir: "/data", TopicPartition: ids.TopicPartition{Topic: "t"}, TopicID: ids.NewUUID(),
		Config: DefaultConfig(), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closer.Close() })
	l.StartEpoch(0)
	return l
}

func batchInTxn(id ids.ProducerID, epoch ids.ProducerEpoch, sequence int32) record.Batch {
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = id, epoch, sequence, true
	return b.Append(1, nil, []byte("v")).MustBuild()
}

func abortMarker(id ids.ProducerID, epoch ids.ProducerEpoch) record.Batch {
	return record.EndTxnMarker{ProducerID: id, ProducerEpoch: epoch}.Build(1)
}

func wantAppend(t *testing.T, l *Log, b record.Batch, guard TxnGuard, want error) {
	t.Helper()
	if _, err := l.AppendGuarded(b, l.LatestEpoch(), guard); !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func TestGuardFailsAfterAMarker(t *testing.T) {
	l := openTxnLog(t)
	guard, _ := l.GuardTxn(7, 0)
	wantAppend(t, l, abortMarker(8, 0), TxnGuard{}, nil) // of another producer
	wantAppend(t, l, batchInTxn(7, 0, 0), guard, nil)
	guard, open := l.GuardTxn(7, 0)
	if _, later := l.GuardTxn(7, 1); !open || later {
		t.Fatalf("open in epoch 0: %v, in epoch 1: %v", open, later)
	}
	wantAppend(t, l, abortMarker(7, 0), TxnGuard{}, nil)
	wantAppend(t, l, batchInTxn(7, 0, 1), guard, kerr.InvalidTxnState)
	guard, _ = l.GuardTxn(7, 0)
	l.StartEpoch(1)
	wantAppend(t, l, batchInTxn(7, 0, 1), guard, kerr.NotEnoughReplicas)
}

func TestEpochPerTxn(t *testing.T) {
	l, v2 := openTxnLog(t), TxnGuard{EpochPerTxn: true}
	wantAppend(t, l, batchInTxn(7, 0, 5), v2, kerr.OutOfOrderSequenceNumber)
	wantAppend(t, l, batchInTxn(7, 0, 0), v2, nil)
	next, _ := l.GuardTxn(7, 1) // the next transaction is verified while this one's marker arrives
	next.EpochPerTxn = true
	wantAppend(t, l, abortMarker(7, 1), v2, nil)
	wantAppend(t, l, abortMarker(7, 1), v2, nil) // a retry
	wantAppend(t, l, batchInTxn(7, 0, 1), v2, kerr.InvalidProducerEpoch)
	wantAppend(t, l, batchInTxn(7, 1, 0), next, nil)
	wantAppend(t, l, abortMarker(7, 1), v2, kerr.InvalidProducerEpoch) // a late copy
}

// Transaction n has the offsets 2n and 2n+1. Reads between the appends keep the summary loaded.
func TestAbortedTxnsAcrossBlocksAndTruncation(t *testing.T) {
	l := openTxnLog(t)
	check := func(first, end int) {
		t.Helper()
		var want []AbortedTxn
		for n := first; n < end; n++ {
			want = append(want, AbortedTxn{ids.ProducerID(n), ids.Offset(2 * n)})
		}
		if got, err := l.AbortedTxns(ids.Offset(2*first), ids.Offset(2*end)); err != nil || !slices.Equal(got, want) {
			t.Fatalf("transactions %d to %d: %v, %v", first, end, got, err)
		}
	}
	abort := func(first, end int) {
		for n := first; n < end; n++ {
			wantAppend(t, l, batchInTxn(ids.ProducerID(n), 0, 0), TxnGuard{}, nil)
			wantAppend(t, l, abortMarker(ids.ProducerID(n), 0), TxnGuard{}, nil)
			check(n, n+1)
		}
	}
	const count = 2*txnBlockEntries + 10
	abort(0, count)
	for first := range count {
		check(first, min(first+3, count))
	}
	if err := l.TruncateTo(2 * (txnBlockEntries + 5)); err != nil {
		t.Fatal(err)
	}
	abort(txnBlockEntries+5, count)
	check(0, count)
}
