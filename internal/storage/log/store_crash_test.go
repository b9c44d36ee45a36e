package log

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// dumpBroken has the first broken disk of a run logged.
const dumpBroken = false

// promise is what must hold of one partition after a power cut.
type promise struct {
	durable  ids.Offset // everything below is there
	start    ids.Offset // everything below is deleted for good
	mayStart ids.Offset // as far as deletions have begun
	// values is what had been appended by then: the log may be deleted, or cut, and written anew
	// while the copy of its disk is judged.
	values map[ids.Offset]string
}

// crashRun is a store under a seeded workload, cut at each step that changes the disk.
type crashRun struct {
	t        *testing.T
	mem      *vfs.Mem
	fault    *vfs.Fault // around mem
	suppress *vfs.Site
	store    *Store
	seed     uint64
	rng      *rand.Rand // of the workload

	mu struct {
		sync.Mutex // the hook runs on the goroutines of group commit too
		values     map[ids.TopicPartition]map[ids.Offset]string
		started    map[ids.TopicPartition]ids.Offset // AdvanceStart has returned
		logs       map[ids.TopicPartition]*Log       // those whose promises stand
		cuts       int
		broken     []string
		faults     []*vfs.Fault // around every disk of the run, and of its judges
	}
}

func crashConfig(fsys vfs.FS) StoreConfig {
	cfg := storeConfig(fsys, "/a", "/b")
	cfg.RecoveryThreads = 1
	cfg.Config = func(string) Config { return crashLogConfig() }
	return cfg
}

// config has manifests, unless their syncs could make up for one that is left out.
func (r *crashRun) config(fsys vfs.FS) StoreConfig {
	if r.suppress != nil {
		return crashConfig(fsys)
	}
	return withManifests(crashConfig(fsys))
}

// crashLogConfig rolls every few batches.
func crashLogConfig() Config {
	cfg := DefaultConfig()
	cfg.SegmentBytes, cfg.IndexIntervalBytes, cfg.IndexBytes = 1500, 200, 240
	cfg.FileDeleteDelayMs = 0
	return cfg
}

func (p promise) String() string {
	return fmt.Sprintf("{durable:%d start:%d mayStart:%d}", p.durable, p.start, p.mayStart)
}

// cut takes the power away from a copy of the disk and judges what is left.
func (r *crashRun) cut(e vfs.Event) {
	if e.Op != vfs.OpSync && e.Op != vfs.OpSyncDir && e.Op != vfs.OpSyncFS && e.Op != vfs.OpRename && e.N%3 != 0 {
		return
	}
	r.mu.Lock()
	promises := make(map[ids.TopicPartition]promise)
	for tp, l := range r.mu.logs {
		promises[tp] = promise{durable: l.DurableEnd(), start: r.mu.started[tp], values: maps.Clone(r.mu.values[tp])}
	}
	clone := r.mem.CrashClone(vfs.SomeUnsynced, r.seed<<20+uint64(e.N))
	for tp, p := range promises {
		p.mayStart = r.mu.logs[tp].StartOffset()
		promises[tp] = p
	}
	r.mu.cuts++
	r.mu.Unlock()
	untouched := clone.CrashClone(vfs.AllUnsynced, 0)
	if err := r.judge(clone, promises); err != nil {
		if dumpBroken && len(r.mu.broken) == 0 {
			r.t.Log(tree(r.t, untouched, "/a"), tree(r.t, untouched, "/b"))
		}
		r.mu.Lock()
		r.mu.broken = append(r.mu.broken, fmt.Sprintf("cut before event %d, %s %s: %v", e.N, e.Op, e.Name, err))
		r.mu.Unlock()
	}
}

// judge opens the disk and checks every promise. Then it goes on: after the next power cut a log holds what
// it held when it was opened, and of what was appended since the beginning, or all if it was synced.
func (r *crashRun) judge(disk *vfs.Mem, promises map[ids.TopicPartition]promise) error {
	fsys := r.faulty(disk)
	s, err := OpenStore(context.Background(), r.config(fsys))
	if err != nil {
		return err
	}
	defer killed(s)
	for tp, p := range promises {
		if err := r.keeps(s, tp, p); err != nil {
			return fmt.Errorf("%s, promised %s: %w", tp, p, err)
		}
	}
	type content struct{ least, most string }
	held := make(map[ids.TopicPartition]content)
	for tp, p := range promises {
		l := s.Log(tp)
		if l == nil || l.TopicID().IsZero() {
			continue
		}
		least := contentOf(l)
		for range 1 + int(r.seed+uint64(p.durable))%3 {
			if _, err := l.AppendAsLeader(storeBatch("after the cut"), 2); err != nil {
				return err
			}
		}
		if r.seed%2 == 0 {
			if err := l.Sync(); err != nil {
				return err
			}
			least = contentOf(l)
		}
		held[tp] = content{least, contentOf(l)}
	}
	again, err := OpenStore(context.Background(), r.config(disk.CrashClone(vfs.SomeUnsynced, r.seed)))
	if err != nil {
		return fmt.Errorf("after a second power cut: %w", err)
	}
	defer killed(again)
	for tp, want := range held {
		if err := again.Damaged()[tp]; err != nil {
			return fmt.Errorf("after a second power cut: %w", err)
		}
		got := ""
		if l := again.Log(tp); l != nil {
			got = contentOf(l)
		}
		if !strings.HasPrefix(got, want.least) || !strings.HasPrefix(want.most, got) {
			return fmt.Errorf("%s is not what it was before the second power cut", tp)
		}
	}
	return nil
}

// contentOf is where a log starts and every record with its offset.
func contentOf(l *Log) string {
	var b strings.Builder
	err := eachRecord(l, func(o ids.Offset, v string) { fmt.Fprintf(&b, "%d %s\n", o, v) })
	return fmt.Sprint(l.StartOffset(), err, "\n", b.String())
}

// faulty wraps a disk, with the suppressed site, and notes the sites that sync it.
func (r *crashRun) faulty(disk *vfs.Mem) *vfs.Fault {
	f := vfs.NewFault(disk)
	if r.suppress != nil {
		f.Suppress(*r.suppress)
		return f
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.faults = append(r.mu.faults, f)
	return f
}

func (r *crashRun) keeps(s *Store, tp ids.TopicPartition, p promise) (err error) {
	l := s.Log(tp)
	if l == nil {
		if err := s.Damaged()[tp]; err != nil {
			return err
		}
		if p.durable > p.start {
			return errors.New("the log is gone")
		}
		return nil
	}
	if p.durable > 0 && l.TopicID() != testTopicID(tp.Topic) {
		return fmt.Errorf("its topic id is %s", l.TopicID())
	}
	if l.StartOffset() < p.start {
		return fmt.Errorf("deleted records are back: it starts at %d", l.StartOffset())
	}
	if l.EndOffset() < p.durable {
		return fmt.Errorf("synced records are lost: it ends at %d", l.EndOffset())
	}
	if l.StartOffset() > p.mayStart {
		return fmt.Errorf("it starts at %d, and nobody deleted records up to there", l.StartOffset())
	}
	next := l.StartOffset()
	if err := eachRecord(l, func(o ids.Offset, v string) {
		if want := p.values[o]; err == nil && (v != want || o != next) {
			err = fmt.Errorf("offset %d, read after %d, holds %.20q, want %.20q", o, next-1, v, want)
		}
		next = o + 1
	}); err != nil {
		return err
	}
	return err
}

// append writes one batch of a value, or of two, that no other has.
func (r *crashRun) append(l *Log) {
	tp := l.TopicPartition()
	var values []string
	r.mu.Lock()
	for i := range 1 + r.rng.IntN(2) {
		o := l.EndOffset() + ids.Offset(i)
		v := fmt.Sprintf("%s@%d/%d%s", tp, o, r.rng.IntN(1000), strings.Repeat(".", r.rng.IntN(300)))
		r.mu.values[tp][o] = v
		values = append(values, v)
	}
	r.mu.Unlock()
	if _, err := l.AppendAsLeader(storeBatch(values...), 1); err != nil {
		r.t.Fatal(err)
	}
	l.SetHighWatermark(l.EndOffset())
}

// createPatiently waits for as long as it takes where a creation is refused because the disk is slow: what judges the cuts is slow, too.
func createPatiently(s *Store, tp ids.TopicPartition) (*Log, error) {
	id := testTopicID(tp.Topic)
	l, err := s.Create(tp, id, crashLogConfig())
	if !errors.Is(err, errCleanupPending) {
		return l, err
	}
	if err := s.prepareName(tp, id, (*staleCleanup).wait); err != nil {
		return nil, err
	}
	return s.Create(tp, id, crashLogConfig())
}

func (r *crashRun) create(tp ids.TopicPartition) {
	l, err := createPatiently(r.store, tp)
	if err != nil {
		r.t.Fatal(err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.values[tp] = make(map[ids.Offset]string)
	r.mu.logs[tp] = l
}

// step does one thing of a broker's life.
func (r *crashRun) step() error {
	n := int32(r.rng.IntN(4))
	tp := partition("t", n)
	l := r.store.Log(tp)
	switch k := r.rng.IntN(43); {
	case k < 24:
		r.append(l)
	case k < 31:
		return l.Sync()
	case k < 33:
		o := l.StartOffset() + ids.Offset(r.rng.IntN(int(l.EndOffset()-l.StartOffset())+1))
		if err := l.AdvanceStart(o); err != nil {
			return err
		}
		r.mu.Lock()
		r.mu.started[tp] = max(r.mu.started[tp], o)
		r.mu.Unlock()
	case k < 35:
		r.store.checkpointRecoveryPoints()
	case k < 36:
		return r.store.CheckpointHighWatermarks()
	case k < 37:
		for l := range r.store.All() {
			if err := l.removeDropped(testLongAfter); err != nil {
				return err
			}
		}
	case k < 38:
		return r.truncate(l, tp)
	case k < 39 && n < 2:
		return r.powerCut()
	case k < 39:
		return r.reopen()
	case k < 40:
		return r.recreate()
	default:
		return r.move(l, tp)
	}
	return nil
}

// move begins to move a log to the other directory, or goes on with a move, and perhaps ends it.
func (r *crashRun) move(l *Log, tp ids.TopicPartition) error {
	m := r.store.mu.moves[tp]
	if m == nil {
		to := map[string]string{"/a": "/b", "/b": "/a"}[l.DataDir()]
		var err error
		if m, err = r.store.BeginMove(tp, to); err != nil {
			return err
		}
	}
	for range r.rng.IntN(4) {
		if _, err := m.Copy(); err != nil {
			return err
		}
		r.append(l)
	}
	switch r.rng.IntN(6) {
	case 0:
		return nil
	case 1:
		m.Cancel()
		return nil
	}
	moved, err := m.Switch()
	if err != nil {
		return err
	}
	moved.SetHighWatermark(moved.EndOffset())
	r.mu.Lock()
	if r.mu.logs[tp] != nil {
		r.mu.logs[tp] = moved
	}
	r.mu.Unlock()
	if r.rng.IntN(4) == 0 {
		r.append(moved) // before the former log is taken away
		if err := moved.Sync(); err != nil {
			return err
		}
	}
	return m.Finish()
}

// recreate deletes some partitions and makes new ones of the same names, perhaps elsewhere.
func (r *crashRun) recreate() error {
	var tps []ids.TopicPartition
	for n := range int32(4) {
		if r.rng.IntN(2) == 0 {
			tps = append(tps, partition("t", n))
		}
	}
	for _, tp := range tps {
		r.mu.Lock()
		delete(r.mu.logs, tp)
		delete(r.mu.started, tp)
		r.mu.Unlock()
		if err := r.store.Delete(tp); err != nil {
			return err
		}
	}
	if r.rng.IntN(2) == 0 {
		r.store.removeDue(testLongAfter)
	}
	r.rng.Shuffle(len(tps), func(i, j int) { tps[i], tps[j] = tps[j], tps[i] })
	for _, tp := range tps {
		r.create(tp)
	}
	return nil
}

// powerCut goes on with what a power cut leaves. What was promised before must hold during the recovery too.
func (r *crashRun) powerCut() error {
	killed(r.store) // syncs in flight end, and count
	r.mu.Lock()
	r.mem = r.mem.CrashClone(vfs.SomeUnsynced, r.rng.Uint64())
	r.mu.Unlock()
	r.newFault()
	s, err := OpenStore(context.Background(), r.config(r.fault))
	if err != nil {
		r.mu.broken = append(r.mu.broken, fmt.Sprintf("after a power cut: %v", err))
		return nil
	}
	return r.goOn(s)
}

// newFault wraps the disk.
func (r *crashRun) newFault() {
	r.fault = r.faulty(r.mem)
	r.fault.SetHook(r.cut)
}

// truncate withdraws what was promised above the cut before it begins.
func (r *crashRun) truncate(l *Log, tp ids.TopicPartition) error {
	o := l.StartOffset() + ids.Offset(r.rng.IntN(int(l.EndOffset()-l.StartOffset())+1))
	r.mu.Lock()
	delete(r.mu.logs, tp)
	r.mu.Unlock()
	if err := l.TruncateTo(o); err != nil {
		return err
	}
	if err := l.Sync(); err != nil {
		return err
	}
	r.mu.Lock()
	r.mu.logs[tp] = l
	r.mu.Unlock()
	return nil
}

// reopen stops the broker in order and starts it again.
func (r *crashRun) reopen() error {
	if err := r.store.Close(); err != nil {
		return err
	}
	s, err := OpenStore(context.Background(), r.config(r.fault))
	if err != nil {
		return err
	}
	if !s.CleanShutdown() {
		return errors.New("a clean close left the directories unclean")
	}
	return r.goOn(s)
}

// goOn takes the promises from the logs of a store that has been opened again.
func (r *crashRun) goOn(s *Store) (err error) {
	r.store = s
	for n := range int32(4) {
		tp := partition("t", n)
		l := s.Log(tp)
		if l == nil || l.TopicID().IsZero() {
			if l, err = createPatiently(s, tp); err != nil {
				r.mu.broken = append(r.mu.broken, fmt.Sprintf("opened again: %v", err))
				return nil
			}
		}
		l.SetHighWatermark(l.EndOffset())
		r.mu.Lock()
		if r.mu.logs[tp] != nil {
			r.mu.logs[tp] = l
		}
		r.mu.Unlock()
	}
	return nil
}

// runCrashes returns the promises that cuts broke. suppress leaves out the syncs of one call site.
func runCrashes(t *testing.T, seed uint64, steps int, suppress *vfs.Site) (r *crashRun) {
	r = &crashRun{t: t, mem: vfs.NewMem(), seed: seed, rng: rand.New(rand.NewPCG(seed, 1)), suppress: suppress}
	r.mu.values = make(map[ids.TopicPartition]map[ids.Offset]string)
	r.mu.started = make(map[ids.TopicPartition]ids.Offset)
	r.mu.logs = make(map[ids.TopicPartition]*Log)
	r.newFault()
	r.store = openedStore(t, r.config(r.fault))
	for n := range int32(4) {
		r.create(partition("t", n))
	}
	for i := 0; i < steps && len(r.mu.broken) == 0; i++ {
		if err := r.step(); err != nil && suppress == nil {
			t.Fatalf("seed %d, step %d: %v", seed, i, err)
		} else if err != nil {
			return r
		}
	}
	if err := r.store.Close(); err != nil && !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatal(err)
	}
	return r
}

// TestPowerLossKeepsWhatWasSynced cuts at every sync and rename and at every third other change.
func TestPowerLossKeepsWhatWasSynced(t *testing.T) {
	t.Parallel()
	seeds := uint64(30)
	if testing.Short() {
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			r := runCrashes(t, seed, 150, nil)
			if len(r.mu.broken) > 0 {
				t.Error(r.mu.broken[0])
			}
			t.Logf("%d cuts", r.mu.cuts)
		})
	}
}

// TestEverySyncIsNeeded leaves out one sync call site after the other and expects that power
// loss is then noticed.
func TestEverySyncIsNeeded(t *testing.T) {
	if testing.Short() {
		t.Skip("long")
	}
	t.Parallel()
	var sites []vfs.Site
	for seed := range uint64(12) {
		for _, f := range runCrashes(t, seed, 300, nil).mu.faults {
			for _, s := range f.SyncSites() {
				if !slices.Contains(sites, s) {
					sites = append(sites, s)
				}
			}
		}
	}
	for _, site := range sites {
		if site.Func == "log.(*loader).dropFrom" {
			continue // TestLostFirstSegmentStaysGone has the one case that needs it
		}
		if site.Func == "log.(*Log).writeCheckpoint" && site.Op == vfs.OpSyncDir {
			continue // TestRecoveryPointHasItsIndexesNamed: it takes two crashes in one place
		}
		if site.Func == "log.(*Log).removeMarker" || site.Func == "log.(*Move).recordTargetLocked" {
			continue // TestMovedToADiskThatGoes and TestMovedToADiskThatIsGone: they are for a start without one of the disks
		}
		if site.Func == "log.(*Log).removeDurably" {
			continue // TestHintFollowsALoweredStartOffset: runs that leave out a sync have no hints
		}
		if site.Func == "log.(*dataDir).removeDeletedDir" {
			continue // TestFormerLogStaysUntilTold, for the same reason
		}
		t.Run(site.String(), func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(40) {
				if r := runCrashes(t, seed, 300, &site); len(r.mu.broken) > 0 {
					t.Logf("noticed with seed %d: %s", seed, r.mu.broken[0])
					return
				}
			}
			t.Errorf("without the sync at %v nothing is lost", site)
		})
	}
}

// TestLostFirstSegmentStaysGone: a log whose first segment a power cut took starts over. What followed it
// does not come back with the next cut, behind new records that end where it begins.
func TestLostFirstSegmentStaysGone(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, crashConfig(mem))
	l, err := s.Create(partition("t", 0), testTopicID("t"), crashLogConfig())
	if err != nil {
		t.Fatal(err)
	}
	for n := 0; len(*l.segments.Load()) < 2; n++ {
		appendValues(t, l, fmt.Sprint("old ", n, strings.Repeat(".", 400)))
	}
	base := int((*l.segments.Load())[1].Base())
	killed(s)
	for _, suffix := range []string{segment.LogSuffix, segment.IndexSuffix, segment.TimeIndexSuffix} {
		if err := mem.Remove("/a/t-0/" + segment.FileName(0, suffix)); err != nil {
			t.Fatal(err)
		}
	}
	if err := mem.SyncFS("/"); err != nil {
		t.Fatal(err)
	}
	s = openedStore(t, crashConfig(mem))
	l = s.Log(partition("t", 0))
	wantValues(t, l)
	for n := range base {
		appendValues(t, l, fmt.Sprint("new ", n))
	}
	for seed := range uint64(300) {
		after := openedStore(t, crashConfig(mem.CrashClone(vfs.SomeUnsynced, seed)))
		for _, v := range valuesOf(t, after.Log(partition("t", 0))) {
			if strings.HasPrefix(v, "old") {
				t.Fatalf("seed %d: %.10q is back", seed, v)
			}
		}
		killed(after)
	}
	killed(s)
}

// cutDuring returns disks as power cuts before each change that f makes to one may leave them.
func cutDuring(mem *vfs.Mem, fault *vfs.Fault, f func()) (disks []*vfs.Mem) {
	fault.SetHook(func(vfs.Event) {
		for range 10 {
			disks = append(disks, mem.CrashClone(vfs.SomeUnsynced, uint64(len(disks))))
		}
	})
	f()
	fault.SetHook(nil)
	return disks
}

// TestPowerCutInACleanStop: of a log that nobody has synced the beginning is left, or nothing.
func TestPowerCutInACleanStop(t *testing.T) {
	mem := vfs.NewMem()
	fault := vfs.NewFault(mem)
	env := newTestEnv(t, fault)
	l := env.create(crashLogConfig())
	for n := range 20 {
		appendValues(t, l, fmt.Sprint(n, strings.Repeat(".", 400)))
	}
	before := contentOf(l)
	for _, disk := range cutDuring(mem, fault, func() { env.closeClean(l) }) {
		after := newTestEnv(t, disk).mustOpen(crashLogConfig(), false)
		if got := contentOf(after); !strings.HasPrefix(before, got) {
			t.Fatalf("it held\n%s\nand now\n%s", before, got)
		}
	}
}

// TestPowerCutInATruncationAfterACrash: nothing has given the log a recovery point. What a power cut leaves of the segments that a
// truncation takes away is not taken for the end of a log that was compacted.
func TestPowerCutInATruncationAfterACrash(t *testing.T) {
	for name, begin := range map[string]func(*testing.T, *Store, *Log){
		"synced, then killed": func(t *testing.T, s *Store, l *Log) {
			if err := l.Sync(); err != nil {
				t.Fatal(err)
			}
			killed(s)
		},
		"emptied, then closed": func(t *testing.T, s *Store, l *Log) {
			if err := l.TruncateTo(0); err != nil {
				t.Fatal(err)
			}
			l.StartEpoch(4)
			closedStore(t, s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			fault := vfs.NewFault(mem)
			s := openedStore(t, crashConfig(fault))
			l := createdLog(t, s, partition("t", 0))
			appendValues(t, l, "before")
			begin(t, s, l)
			s = openedStore(t, crashConfig(fault))
			defer killed(s)
			cutDuringTruncation(t, mem, fault, s)
		})
	}
}

// cutDuringTruncation appends to a log, truncates it, and opens what power cuts meanwhile may leave.
func cutDuringTruncation(t *testing.T, mem *vfs.Mem, fault *vfs.Fault, s *Store) {
	l := s.Log(partition("t", 0))
	for n := range 20 {
		appendValues(t, l, fmt.Sprint(n, strings.Repeat(".", 400)))
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	s.dirs[0].commit.wait() // the syncs that rolls have asked for
	before := contentOf(l)
	disks := cutDuring(mem, fault, func() {
		if err := l.TruncateTo((*l.segments.Load())[3].Base() + 1); err != nil {
			t.Fatal(err)
		}
	})
	for _, disk := range disks {
		after := openedStore(t, crashConfig(disk))
		if got := contentOf(after.Log(partition("t", 0))); !strings.HasPrefix(before, got) {
			t.Fatalf("it held\n%s\nand now\n%s", before, got)
		}
		killed(after)
	}
}

// TestPowerCutInAFirstCheckpoint: what a checkpoint writes beside the log before that has a recovery point does not have a start take the
// end of a segment that was never synced for compacted away.
func TestPowerCutInAFirstCheckpoint(t *testing.T) {
	mem := vfs.NewMem()
	s := openedStore(t, crashConfig(mem))
	defer killed(s)
	l, err := s.Create(partition("t", 0), testTopicID("t"), crashLogConfig())
	if err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "synced")
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	appendValues(t, l, "not synced", "nor this")
	l.active().snapshotAt = -snapshotEveryBytes
	l.recoveryPoint()
	l.syncing.Lock() // the sync that the roll asks for does not begin
	defer l.syncing.Unlock()
	appendValues(t, l, strings.Repeat(".", 1400))
	if len(*l.segments.Load()) != 2 {
		t.Fatal("the log has not rolled")
	}
	before := contentOf(l)
	for seed := range uint64(100) {
		after := openedStore(t, crashConfig(mem.CrashClone(vfs.SomeUnsynced, seed)))
		if got := contentOf(after.Log(partition("t", 0))); !strings.HasPrefix(before, got) {
			t.Fatalf("seed %d: it held\n%.200s\nand now\n%.200s", seed, before, got)
		}
		killed(after)
	}
}

// TestDamageInDeletedRecords: a byte that has rotted among deleted records costs none of those that are left, though the log start has
// come past the recovery point. Only where it hides what follows the recovery point is the log refused, and left as it is.
func TestDamageInDeletedRecords(t *testing.T) {
	const offsetAndSizeBytes = 12 // of the last synced batch: nothing tells that they are wrong
	mem := vfs.NewMem()
	e := newTestEnv(t, mem)
	cfg := DefaultConfig()
	cfg.IndexIntervalBytes = 1
	l := e.create(cfg)
	var last, synced int64
	for i := range int64(10) {
		if i == 5 {
			if _, err := l.syncFiles(); err != nil {
				t.Fatal(err)
			}
			e.recovery, synced = l.recoveryPoint(), l.SizeBytes()
			last = synced / 5 * 4
		}
		mustAppend(t, l, batch(i, 2, 10))
	}
	l.SetHighWatermark(l.EndOffset())
	if _, err := l.syncFiles(); err != nil || l.AdvanceStart(14) != nil || e.recovery != 10 {
		t.Fatalf("recovery point %d, %v", e.recovery, err)
	}
	size, path := l.SizeBytes(), l.active().Path(segment.LogSuffix)
	l.closeAbrupt()
	for at := range synced {
		if at >= last && at < last+offsetAndSizeBytes {
			continue
		}
		after := newTestEnv(t, mem.CrashClone(vfs.NoUnsynced, 0))
		after.start, after.recovery = e.start, e.recovery
		if err := flip(after.fs, path, at); err != nil {
			t.Fatal(err)
		}
		l, err := after.open(cfg, false)
		if errors.Is(err, ErrCorruptBelowRecovery) && at >= last {
			if info, err := after.fs.Stat(path); err != nil || info.Size() != size {
				t.Errorf("byte %d: the refused log was changed: %v", at, err)
			}
			continue
		}
		if err != nil {
			t.Fatalf("byte %d: %v", at, err)
		}
		if got := offsetsOf(readAll(t, l, 1<<20)); got != "14-15 16-17 18-19" {
			t.Errorf("byte %d: the log has %q", at, got)
		}
		l.closeAbrupt()
	}
}
