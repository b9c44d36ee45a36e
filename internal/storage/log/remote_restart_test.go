package log

import (
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// restartRemote is a remote log that continues no tieredLog: its last epoch is one of its own.
var restartRemote = Remote{Attached: true, End: 6, LastEpoch: 40}

const restartProducer ids.ProducerID = 77

func restartAtRemote(l *Log) error {
	var state producer.State
	state.Update(txnBatch(restartProducer, 0), 4)
	return l.RestartAt(6, []epoch.Entry{{Epoch: 30, Start: 0}, {Epoch: 40, Start: 4}}, state.Snapshot(6).Content)
}

func wantRestarted(t *testing.T, l *Log) {
	t.Helper()
	wantStartOffsets(t, l, 0, 6)
	if l.NeedsRemoteState() || !continuesRemote(t, l) || l.EpochAt(3) != 30 || l.EpochAt(5) != 40 {
		t.Fatalf("the log ends at %d and has the epochs %v", l.EndOffset(), l.Epochs(0, 100))
	}
	if !l.KnowsProducer(restartProducer) || l.KnowsProducer(0) || l.LastStableOffset() != 4 {
		t.Fatalf("the producers are %v, and the last stable offset is %d", l.ActiveProducers(), l.LastStableOffset())
	}
}

func TestRestartedLogContinuesTransactionsAndSequences(t *testing.T) {
	mem := vfs.NewMem()
	s := tieredStore(t, mem)
	l := tieredLog(t, s, 0)
	l.SetRemote(restartRemote)
	if !l.NeedsRemoteState() {
		t.Fatal("an empty log does not need the remote state")
	}
	noError(t, restartAtRemote(l))
	l.expireProducers(time.Now())
	wantRestarted(t, l)
	closedStore(t, s)

	s = tieredStore(t, mem)
	l = reopened(s, restartRemote)
	wantRestarted(t, l)
	if a, err := l.AppendAsLeader(txnBatch(restartProducer, 0), 41); err != nil || a.BaseOffset != 4 || l.EndOffset() != 6 {
		t.Fatalf("a retry of an uploaded batch: %+v, %v", a, err)
	}
	_, err := l.AppendAsLeader(endTxn(restartProducer, false), 41)
	noError(t, err)
	noError(t, l.Sync())
	killed(s)

	s = tieredStore(t, mem.CrashClone(vfs.NoUnsynced, 0))
	defer killed(s)
	l = reopened(s, restartRemote)
	aborted, err := l.AbortedEntries(6, 7)
	if err != nil || len(aborted) != 1 || aborted[0].FirstOffset != 4 || l.EpochAt(0) != 30 {
		t.Fatalf("aborted: %v, %v; epochs: %v", aborted, err, l.Epochs(0, 100))
	}
}

// Whatever a crash leaves either is complete, or shows that it has to restart again.
func TestPowerCutInARestart(t *testing.T) {
	for name, batches := range map[string]int{"empty": 0, "behind": 2, "diverged at its end": 3, "diverged and longer": 5} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			fault := vfs.NewFault(mem)
			s := tieredStore(t, fault)
			defer killed(s)
			l := tieredLog(t, s, batches)
			noError(t, l.Sync())
			s.checkpointRecoveryPoints()
			l.SetRemote(restartRemote)
			disks := cutDuringSyncs(mem, fault, func() { noError(t, restartAtRemote(l)) })
			for i, disk := range disks {
				after := tieredStore(t, disk)
				noError(t, after.Damaged()[testTP])
				if after.Log(testTP) == nil {
					createdLog(t, after, testTP)
				}
				l := reopened(after, restartRemote)
				if i < len(disks)-1 && (l.NeedsRemoteState() || !continuesRemote(t, l)) {
					noError(t, restartAtRemote(l))
				}
				wantRestarted(t, l)
				killed(after)
			}
		})
	}
}

// The last epoch of a log that is behind can be the remote log's, although it lacks the producers.
func TestPowerCutInTheRestartOfALogInTheSameEpoch(t *testing.T) {
	mem := vfs.NewMem()
	fault := vfs.NewFault(mem)
	s := tieredStore(t, fault)
	defer killed(s)
	l := tieredLog(t, s, 0)
	_, err := l.AppendAsLeader(batch(1000, 1, 1), restartRemote.LastEpoch)
	noError(t, err)
	noError(t, l.Sync())
	l.SetRemote(restartRemote)
	for _, disk := range cutDuringSyncs(mem, fault, func() { noError(t, restartAtRemote(l)) }) {
		after := tieredStore(t, disk)
		if l := reopened(after, restartRemote); !l.NeedsRemoteState() && continuesRemote(t, l) {
			wantRestarted(t, l)
		}
		killed(after)
	}
}

func TestRestartCanBeRepeatedAfterAFullDisk(t *testing.T) {
	for _, path := range []string{"*.snapshot*", epoch.CheckpointFile + "*", recoveryPointCheckpoint + "*"} {
		fault := vfs.NewFault(vfs.NewMem())
		s := tieredStore(t, fault)
		l := tieredLog(t, s, 0)
		l.SetRemote(restartRemote)
		full := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Path: path, Err: syscall.ENOSPC})
		if err := restartAtRemote(l); err == nil || !l.NeedsRemoteState() {
			t.Fatalf("without space for %s: %v; needs the remote state: %v", path, err, l.NeedsRemoteState())
		}
		full.Remove()
		noError(t, restartAtRemote(l))
		wantRestarted(t, l)
		killed(s)
	}
}

func TestRestartWithIncompleteState(t *testing.T) {
	s := tieredStore(t, vfs.NewMem())
	defer killed(s)
	l := tieredLog(t, s, 2)
	l.SetRemote(restartRemote)
	if err := l.RestartAt(6, nil, []byte("not a snapshot")); err == nil || l.EndOffset() != 4 {
		t.Fatalf("with a damaged snapshot the log ends at %d: %v", l.EndOffset(), err)
	}
	noError(t, l.RestartAt(6, nil, nil))
	if l.NeedsRemoteState() {
		t.Error("a manifest without epochs would restart the log for ever")
	}
}

// Retention emptied this replica before it learned of tiering. Its offsets must not be reused.
func TestEmptyLogAboveTheRemoteEndDoesNotRestart(t *testing.T) {
	s := tieredStore(t, vfs.NewMem())
	defer killed(s)
	l := tieredLog(t, s, 5)
	noError(t, l.AdvanceStart(10))
	l.SetRemote(uploadedTo(4))
	if l.NeedsRemoteState() || !continuesRemote(t, l) {
		t.Error("the log would restart below its end")
	}
}
