package log

import (
	"errors"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// The geometry of package segment's cache of transaction index blocks.
const (
	txnBlockEntries = 128
	txnBlocksCached = 4
)

// abortEach appends an aborted transaction for each producer id in [first, end), which takes three
// offsets.
func abortEach(t *testing.T, l *Log, first, end ids.ProducerID) {
	t.Helper()
	for id := first; id < end; id++ {
		mustAppend(t, l, txnBatch(id, 0))
		mustAppend(t, l, endTxn(id, false))
	}
}

// wantAbortedAt expects the producer id of the transaction at the three offsets from 3n on.
func wantAbortedAt(t *testing.T, l *Log, n int, id ids.ProducerID) {
	t.Helper()
	first := ids.Offset(3 * n)
	if got, err := l.AbortedTxns(first, first+3); err != nil || !slices.Equal(got, []AbortedTxn{{id, first}}) {
		t.Fatalf("aborted at offset %d: %v, %v, want producer %d", first, got, err, id)
	}
}

func TestConsumerReadsEachBlockOfTheTxnIndexOnce(t *testing.T) {
	const blocks = txnBlocksCached + 2 // so that slots are reused
	fault := vfs.NewFault(vfs.NewMem())
	l := newTestEnv(t, fault).create(DefaultConfig())
	abortEach(t, l, 0, blocks*txnBlockEntries+1)
	wantAbortedAt(t, l, blocks*txnBlockEntries, blocks*txnBlockEntries) // loads the summary
	fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpOpen}, Skip: blocks, Err: errors.New("opened once too often")})
	for n := range blocks * txnBlockEntries {
		wantAbortedAt(t, l, n, ids.ProducerID(n))
	}
}

func TestTruncationDropsCachedBlocksOfTheTxnIndex(t *testing.T) {
	l := newTestEnv(t, vfs.NewMem()).create(DefaultConfig())
	abortEach(t, l, 0, txnBlockEntries)
	wantAbortedAt(t, l, 100, 100)
	if err := l.TruncateTo(3 * 50); err != nil {
		t.Fatal(err)
	}
	wantAbortedAt(t, l, 49, 49)
	abortEach(t, l, 1050, 1000+txnBlockEntries)
	wantAbortedAt(t, l, 100, 1100)
}
