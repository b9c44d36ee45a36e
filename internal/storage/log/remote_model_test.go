package log

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// tieredRun drives one replica of a tiered partition whose batches are those of appendNumbered.
type tieredRun struct {
	t      *testing.T
	rng    *rand.Rand
	disk   *vfs.Mem
	store  *Store
	log    *Log
	remote Remote
}

// Whatever is deleted, moved or lost in a power cut, the replica keeps the partition's start offset,
// every record that is not uploaded, and the epochs and producers of those that are.
func TestTieredLogModel(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := &tieredRun{t: t, rng: rand.New(rand.NewPCG(seed, 0)), disk: vfs.NewMem(), remote: Remote{Attached: true}}
			r.open()
			for range 80 {
				r.step()
				r.check()
			}
			killed(r.store)
		})
	}
}

func (r *tieredRun) open() {
	r.store = tieredStore(r.t, r.disk, "/b")
	noError(r.t, r.store.Damaged()[testTP])
	if r.store.Log(testTP) == nil {
		createdLog(r.t, r.store, testTP)
	}
	r.log = reopened(r.store, r.remote)
	cfg := tieredConfig()
	cfg.SegmentBytes = 1 + r.rng.Int32N(300)
	r.log.SetConfig(cfg)
	r.log.SetHighWatermark(r.log.EndOffset())
	if r.log.NeedsRemoteState() || r.log.EndOffset() < r.remote.End {
		r.restart()
	}
}

func (r *tieredRun) restart() {
	var epochs []epoch.Entry
	var state producer.State
	for i := range r.remote.End / 2 {
		epochs = append(epochs, epoch.Entry{Epoch: ids.LeaderEpoch(i), Start: 2 * i})
		state.Update(idempotent(ids.ProducerID(i), 0, 2), 2*i)
	}
	noError(r.t, r.log.RestartAt(r.remote.End, epochs, state.Snapshot(r.remote.End).Content))
}

// between returns a batch boundary in [from, to].
func (r *tieredRun) between(from, to ids.Offset) ids.Offset {
	return from + 2*ids.Offset(r.rng.Int64N(int64(to-from)/2+1))
}

func (r *tieredRun) step() {
	l := r.log
	switch r.rng.IntN(12) {
	case 0, 1, 2:
		next := int(l.EndOffset() / 2)
		appendNumbered(r.t, l, next, next+1+r.rng.IntN(4))
	case 3, 4:
		start := r.remote.Start
		r.remote = uploadedTo(r.between(r.remote.End, l.EndOffset()))
		r.remote.Start = start
		l.SetRemote(r.remote)
	case 5:
		if r.remote.hasData() {
			r.remote.Start = r.between(r.remote.Start, r.remote.End-2)
			l.SetRemote(r.remote)
		}
	case 6, 7:
		trimmed(r.store)
	case 8:
		noError(r.t, l.TruncateTo(r.between(r.remote.End, l.EndOffset())))
	case 9:
		r.log = movedTo(r.t, r.store, testTP, map[string]string{"/a": "/b", "/b": "/a"}[l.DataDir()])
	case 10:
		closedStore(r.t, r.store)
		r.open()
	case 11:
		settle(r.store)
		r.disk = r.disk.CrashClone(vfs.SomeUnsynced, r.rng.Uint64())
		killed(r.store)
		r.open()
	}
}

func (r *tieredRun) check() {
	l := r.log
	if l.StartOffset() != r.remote.Start || l.LocalStartOffset() > r.remote.End || l.NeedsRemoteState() || !continuesRemote(r.t, l) {
		r.t.Fatalf("the log has %d to %d, locally from %d, with %+v", l.StartOffset(), l.EndOffset(), l.LocalStartOffset(), r.remote)
	}
	for o := l.StartOffset(); o < l.EndOffset(); o += 2 {
		if l.EpochAt(o) != ids.LeaderEpoch(o/2) || !l.KnowsProducer(ids.ProducerID(o/2)) {
			r.t.Fatalf("offset %d has epoch %d; its producer is known: %v", o, l.EpochAt(o), l.KnowsProducer(ids.ProducerID(o/2)))
		}
		if header, err := l.BatchHeader(o); err != nil || header == nil && o >= l.LocalStartOffset() {
			r.t.Fatalf("offset %d cannot be read: %v", o, err)
		}
	}
}
