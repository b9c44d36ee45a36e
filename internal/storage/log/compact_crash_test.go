package log

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/compact"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// compactionCuts is one cleaning, with the power cut before each step of it that changes the disk.
type compactionCuts struct {
	suppress *vfs.Site // a sync that is left out; nil for none
	passes   bool      // the first cleaning comes half way, and the second follows with nothing in between
	twice    bool      // the power is cut a second time while the next start finishes a swap
	cuts     int
	faults   []*vfs.Fault // around the disks that were opened after a cut
}

func (c *compactionCuts) limits() *cleaningLimits {
	limits := plenty()
	if c.passes {
		limits.mapBytes = 10 * compact.KeyEntryBytes
	}
	return limits
}

// cutAt is a disk after a power cut.
type cutAt struct {
	event vfs.Event
	seed  uint64
	disk  *vfs.Mem
}

// cutCleaning is the disks after power cuts during one cleaning, and what a consumer has seen before and after it.
type cutCleaning struct {
	cuts          []cutAt
	before, after []string
}

// dirtyStore returns a store with one log of several segments that is ready to be cleaned: keys, tombstones,
// aborted transactions with markers in other segments, and something in the active segment.
func dirtyStore(t testing.TB, fsys vfs.FS) (*Store, *Log) {
	t.Helper()
	return fillDirty(t, openedStore(t, compactStoreConfig(fsys)))
}

func fillDirty(t testing.TB, s *Store) (*Store, *Log) {
	t.Helper()
	l, err := s.Create(partition("t", 0), testTopicID("t"), cutConfig())
	if err != nil {
		t.Fatal(err)
	}
	for i := range 60 {
		mustAppend(t, l, kv(fmt.Sprintf("k%d=%d%s", i%11, i, strings.Repeat(".", i%50)), fmt.Sprintf("l%d=-", i%5)))
		switch i % 10 {
		case 3:
			b := record.NewBuilder()
			b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = 5, 0, int32(i/10), true
			mustAppend(t, l, kvOf(b, fmt.Sprintf("k%d=aborted", i%11)))
		case 9:
			mustAppend(t, l, endTxn(5, false))
		}
	}
	seal(t, l)
	mustAppend(t, l, kv("k1=active"))
	if _, err := l.syncFiles(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(l.EndOffset())
	s.checkpointRecoveryPoints()
	return s, l
}

// cutConfig keeps tombstones for longer than a test takes.
func cutConfig() Config {
	cfg := compactConfig()
	cfg.DeleteRetentionMs = 24 * 3600 * 1000
	return cfg
}

func compactStoreConfig(fsys vfs.FS) StoreConfig {
	cfg := storeConfig(fsys, "/a")
	cfg.RecoveryThreads = 1
	cfg.Config = func(string) Config { return cutConfig() }
	return cfg
}

// run cleans, twice with something new in between, and returns the first complaint about a disk after a cut.
func (c *compactionCuts) run(t testing.TB, seeds uint64) error {
	t.Helper()
	mem := vfs.NewMem()
	fault := c.faulty(mem)
	s, l := dirtyStore(t, fault)
	defer killed(s)
	var rounds [2]cutCleaning
	for round := range rounds {
		before, err := visible(l, 1<<20)
		if err != nil {
			return err
		}
		if c.suppress != nil {
			s.dirs[0].commit.wait() // the sync that a roll before has asked for would make up for the one left out
		}
		var mu sync.Mutex // else it may run beside the cleaning
		var taken []cutAt
		fault.SetHook(func(e vfs.Event) {
			mu.Lock()
			defer mu.Unlock()
			for seed := range seeds {
				taken = append(taken, cutAt{e, seed, mem.CrashClone(vfs.SomeUnsynced, uint64(len(taken)))})
			}
		})
		stats, cleaned, err := cleanOnce(l, c.limits())
		if err != nil || !cleaned {
			return fmt.Errorf("cleaned %v: %w", cleaned, err)
		}
		if err := s.dirs[0].cleanedOffsets.write(); err != nil {
			return err
		}
		if err := l.removeDropped(noDelay()); err != nil {
			return err
		}
		fault.SetHook(nil)
		mu.Lock()
		cuts := taken
		mu.Unlock()
		after, err := visible(l, 1<<20)
		if err != nil {
			return err
		}
		if stats.segments < 3 && round == 0 && !c.passes {
			return fmt.Errorf("%+v: too little to clean", stats)
		}
		c.cuts += len(cuts)
		rounds[round] = cutCleaning{cuts, before, after}
		if c.passes {
			continue
		}
		mustAppend(t, l, kv(fmt.Sprintf("k%d=round", round), fmt.Sprintf("l%d=round", round)))
		seal(t, l)
	}
	return c.judgeAll(rounds[:], seeds)
}

// judgeAll judges the first cut at every event before the second at any: what is wrong is found sooner so.
func (c *compactionCuts) judgeAll(rounds []cutCleaning, seeds uint64) error {
	for seed := range seeds {
		for n, r := range rounds {
			for _, cut := range r.cuts {
				if cut.seed != seed {
					continue
				}
				if err := c.judge(cut, r.before, r.after); err != nil {
					return fmt.Errorf("round %d, cut before event %d, %s %s, seed %d: %w", n, cut.event.N, cut.event.Op, cut.event.Name, seed, err)
				}
			}
		}
	}
	return nil
}

func (c *compactionCuts) faulty(disk *vfs.Mem) *vfs.Fault {
	f := vfs.NewFault(disk)
	if c.suppress != nil {
		f.Suppress(*c.suppress)
	}
	return f
}

// judge opens a disk: every record is there that the cleaning leaves, and none that was not. What it
// is opened to is cleaned again, and it goes through another cut.
func (c *compactionCuts) judge(cut cutAt, before, after []string) error {
	fault := c.faulty(cut.disk)
	c.faults = append(c.faults, fault)
	var seconds []*vfs.Mem
	if names, _ := cut.disk.List("/a/t-0"); c.twice && cut.seed%4 == 1 && slices.ContainsFunc(names, func(n string) bool { return strings.HasSuffix(n, segment.SwapSuffix) }) {
		fault.SetHook(func(e vfs.Event) {
			seconds = append(seconds, cut.disk.CrashClone(vfs.SomeUnsynced, cut.seed<<8+uint64(e.N)))
		})
	}
	s, err := OpenStore(context.Background(), compactStoreConfig(fault))
	fault.SetHook(nil)
	if err != nil {
		return err
	}
	defer killed(s)
	if err := between(s, before, after); err != nil {
		return err
	}
	for _, disk := range seconds {
		if err := c.judgeSecond(disk, before, after); err != nil {
			return err
		}
	}
	again := cut.disk.CrashClone(vfs.SomeUnsynced, cut.seed)
	l := s.Log(partition("t", 0))
	if err := noLeftovers(s, l); err != nil {
		return err
	}
	l.SetHighWatermark(l.EndOffset())
	if _, _, err := cleanOnce(l, plenty()); err != nil {
		return fmt.Errorf("cleaned again: %w", err)
	}
	if err := between(s, before, lastOfKeys(after)); err != nil {
		return fmt.Errorf("cleaned again: %w", err)
	}
	return c.judgeSecond(again, before, after)
}

func (c *compactionCuts) judgeSecond(disk *vfs.Mem, before, after []string) error {
	s, err := OpenStore(context.Background(), compactStoreConfig(disk))
	if err != nil {
		return fmt.Errorf("after a second cut: %w", err)
	}
	defer killed(s)
	if err := between(s, before, after); err != nil {
		return fmt.Errorf("after a second cut: %w", err)
	}
	return nil
}

// lastOfKeys returns the last line of each key.
func lastOfKeys(lines []string) (last []string) {
	seen := make(map[string]bool)
	for _, line := range slices.Backward(lines) {
		_, pair, _ := strings.Cut(line, " ")
		if key, _, _ := strings.Cut(pair, "="); !seen[key] {
			seen[key], last = true, append(last, line)
		}
	}
	return last
}

// between tells what a consumer does not see though the cleaning leaves it, or sees though it was not there before.
func between(s *Store, before, after []string) error {
	l := s.Log(partition("t", 0))
	if l == nil {
		return fmt.Errorf("the log is gone: %v", s.Damaged())
	}
	l.SetHighWatermark(l.EndOffset())
	got, err := visible(l, 1000)
	if err != nil {
		return err
	}
	for _, line := range after {
		if !slices.Contains(got, line) {
			return fmt.Errorf("a consumer does not see %s", line)
		}
	}
	for _, line := range got {
		if !slices.Contains(before, line) {
			return fmt.Errorf("a consumer sees %s", line)
		}
	}
	// Records can be found by their time.
	for i, b := range readBatches(l) {
		if i%7 > 0 {
			continue
		}
		for r, err := range b.Records() {
			if err != nil {
				return err
			}
			if _, ts, _, found, err := l.OffsetForTimestamp(r.Timestamp, l.EndOffset()); err != nil || !found || ts < r.Timestamp {
				return fmt.Errorf("the time of offset %d: found %v, %d: %w", r.Offset, found, ts, err)
			}
		}
	}
	return nil
}

func readBatches(l *Log) (all []record.Batch) {
	for at := l.StartOffset(); at < l.EndOffset(); {
		s, err := l.Read(at, l.EndOffset(), 1<<20, true)
		if err != nil || s.Len() == 0 {
			return all
		}
		p := make([]byte, s.Len())
		_, _ = s.ReadInto(p)
		at = s.NextOffset()
		s.Release()
		for len(p) > 0 {
			var b record.Batch
			if b, p, err = record.First(p); err != nil {
				return all
			}
			all = append(all, b)
		}
	}
	return all
}

// noLeftovers looks for files of a cleaning that was not finished.
func noLeftovers(s *Store, l *Log) error {
	names, err := s.cfg.FS.List(l.Dir())
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, segment.CleanedSuffix) || strings.HasSuffix(name, segment.SwapSuffix) || strings.HasSuffix(name, segment.DeletedSuffix) {
			return fmt.Errorf("%s is left", name)
		}
	}
	return nil
}

func TestPowerCutsDuringCompaction(t *testing.T) {
	t.Parallel()
	seeds := uint64(4)
	if testing.Short() {
		seeds = 2
	}
	for _, c := range []compactionCuts{{twice: true}, {passes: true}} {
		if err := c.run(t, seeds); err != nil {
			t.Fatalf("in passes %v: %v", c.passes, err)
		}
		if c.cuts < 100 {
			t.Errorf("in passes %v: %d cuts", c.passes, c.cuts)
		}
		t.Logf("in passes %v: %d cuts", c.passes, c.cuts)
	}
}

// TestSwapThatComesBack: the start that finishes a swap makes a lost index again, and the power is cut a second time before it has made all
// names durable. The new segment is still the one that counts.
func TestSwapThatComesBack(t *testing.T) {
	mem := vfs.NewMem()
	fault := vfs.NewFault(mem)
	s, l := dirtyStore(t, fault)
	defer killed(s)
	before := seen(t, l)
	var cut *vfs.Mem // in the middle of the last swap: what is left of the segments before has newer values
	fault.SetHook(func(e vfs.Event) {
		if e.Op == vfs.OpRename && strings.HasSuffix(e.Name, segment.LogSuffix+segment.SwapSuffix) {
			cut = mem.CrashClone(vfs.AllUnsynced, 0)
			if err := errors.Join(cut.Remove(strings.TrimSuffix(e.Name, segment.LogSuffix+segment.SwapSuffix)+segment.IndexSuffix+segment.SwapSuffix), cut.SyncDir("/a/t-0")); err != nil {
				t.Error(err)
			}
		}
	})
	mustClean(t, l)
	fault.SetHook(nil)
	after := seen(t, l)
	var seconds []*vfs.Mem
	fault = vfs.NewFault(cut)
	fault.SetHook(func(e vfs.Event) {
		if strings.HasSuffix(e.Name, segment.CleanedSuffix) {
			for seed := range uint64(20) {
				seconds = append(seconds, cut.CrashClone(vfs.SomeUnsynced, seed))
			}
		}
	})
	killed(openedStore(t, compactStoreConfig(fault)))
	if len(seconds) == 0 {
		t.Fatal("no index was made again")
	}
	for i, disk := range seconds {
		if err := (&compactionCuts{}).judgeSecond(disk, before, after); err != nil {
			t.Fatalf("cut %d: %v", i, err)
		}
	}
}

// The last thing that a cleaning renames is the transaction index, and a crash before loses it. A marker that it told of stays nevertheless
// while a batch of its transaction does, if only as a header: who reads the batches would see the transaction open for ever.
func TestMarkerOutlivesItsTransactionIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		fault := vfs.NewFault(mem)
		l := newTestEnv(t, fault).create(compactConfig())
		mustAppend(t, l, txnBatch(5, 0))
		mustAppend(t, l, endTxn(5, false))
		seal(t, l)
		var cut *vfs.Mem
		fault.SetHook(func(e vfs.Event) {
			if e.Op == vfs.OpRename && strings.HasSuffix(e.Name, segment.TxnIndexSuffix+segment.SwapSuffix) {
				cut = mem.CrashClone(vfs.AllUnsynced, 0)
			}
		})
		mustClean(t, l)
		if cut == nil {
			t.Fatal("no transaction index was renamed")
		}
		e := newTestEnv(t, cut)
		e.recovery = l.recoveryPoint()
		l = e.mustOpen(compactConfig(), false)
		for range 3 {
			mustAppend(t, l, kv("a=1"))
			seal(t, l)
			mustClean(t, l)
			var read producer.State
			for _, b := range readBatches(l) {
				read.Update(b, b.BaseOffset())
			}
			read.CompleteBelow(l.EndOffset())
			if first, open := read.FirstUnstableOffset(); open {
				t.Fatalf("the transaction that begins at %d has no end in %s", first, offsetsOf(readBatches(l)))
			}
			time.Sleep(2 * time.Duration(l.Config().DeleteRetentionMs) * time.Millisecond)
		}
	})
}

// Each sync of a cleaning is needed: without it some cut loses records, or shows aborted ones.
func TestEverySyncOfACompactionIsNeeded(t *testing.T) {
	t.Parallel()
	fault := vfs.NewFault(vfs.NewMem())
	s, l := dirtyStore(t, fault)
	defer killed(s)
	known := fault.SyncSites()
	mustClean(t, l)
	ofCleaning := fault.SyncSites()
	sites := slices.Clone(ofCleaning)
	recovered := compactionCuts{}
	if err := recovered.run(t, 2); err != nil {
		t.Fatal(err)
	}
	for _, f := range recovered.faults {
		for _, site := range f.SyncSites() {
			if strings.HasPrefix(site.File, "log/compact") && !slices.Contains(sites, site) {
				sites = append(sites, site)
			}
		}
	}
	for _, site := range sites {
		if slices.Contains(known, site) {
			continue
		}
		t.Run(fmt.Sprintf("%s:%d", site.Func, site.Line), func(t *testing.T) {
			t.Parallel()
			ways := []compactionCuts{{}, {passes: true}}
			if !slices.Contains(ofCleaning, site) {
				ways = []compactionCuts{{twice: true}}
			}
			for _, seeds := range []uint64{2, 12} { // most are noticed by few
				for _, c := range ways {
					c.suppress = &site
					if err := c.run(t, seeds); err != nil {
						t.Logf("without it: %v", err)
						return
					}
				}
			}
			t.Fatalf("without the %s of %s:%d nothing is lost", site.Op, site.File, site.Line)
		})
	}
}

// A cleaning that a deletion of records has overtaken leaves nothing that could come back, with the power cut at each
// step of what follows: writes, and a cleaning that goes over the same segments and more.
func TestPowerCutsAfterAnOvertakenCleaning(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem()
	fault := vfs.NewFault(mem)
	s, l := dirtyStore(t, fault)
	defer killed(s)
	c := compactionCuts{}
	fault.SetHook(func(e vfs.Event) {
		if e.Op != vfs.OpRename || !strings.HasSuffix(e.Name, segment.LogSuffix+segment.CleanedSuffix) {
			return
		}
		fault.SetHook(nil)
		if err := l.AdvanceStart((*l.segments.Load())[1].Base()); err != nil {
			t.Error(err)
		}
	})
	if _, _, err := cleanOnce(l, plenty()); !errors.Is(err, errDeletedDuringCleaning) {
		t.Fatalf("the cleaning was not overtaken: %v", err)
	}
	all := seen(t, l)
	var mu sync.Mutex // the syncs that rolls ask for run beside the test
	promised := lastOfKeys(all)
	var cuts []cutAt
	var promises [][]string
	fault.SetHook(func(e vfs.Event) {
		mu.Lock()
		defer mu.Unlock()
		for seed := range uint64(6) {
			cuts = append(cuts, cutAt{e, seed, mem.CrashClone(vfs.SomeUnsynced, uint64(e.N)<<8+seed)})
			promises = append(promises, promised)
		}
	})
	for round := range 3 {
		for n := range 8 {
			line := fmt.Sprintf("%d new %d%d=%s", l.EndOffset(), round, n, strings.Repeat(".", 100))
			_, pair, _ := strings.Cut(line, " ")
			mustAppend(t, l, kv(pair))
			all = append(all, line)
		}
		seal(t, l)
		mu.Lock()
		promised = lastOfKeys(all)
		mu.Unlock()
		mustClean(t, l)
	}
	fault.SetHook(nil)
	s.dirs[0].commit.wait()
	for i, cut := range cuts {
		if err := c.judge(cut, all, promises[i]); err != nil {
			t.Fatalf("cut before event %d, %s %s, seed %d: %v", cut.event.N, cut.event.Op, cut.event.Name, cut.seed, err)
		}
	}
	t.Logf("%d cuts", len(cuts))
}

var errFull = syscall.ENOSPC

// A cleaning that finds no room gives up; the log stays as it was, and nothing is left of the attempt.
func TestCompactionWithoutRoom(t *testing.T) {
	mem := vfs.NewMem()
	fault := vfs.NewFault(mem)
	s, l := dirtyStore(t, fault)
	defer killed(s)
	before := seen(t, l)
	for skip := 0; ; skip++ {
		rule := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpCreate, vfs.OpOpenReadWrite, vfs.OpWrite, vfs.OpSync}, Path: "*" + segment.CleanedSuffix, Skip: skip, Times: 1, Err: errFull, Partial: true})
		_, cleaned, err := cleanOnce(l, plenty())
		hits := rule.Hits()
		rule.Remove()
		if hits == 0 {
			if err != nil || !cleaned {
				t.Fatalf("cleaned %v: %v", cleaned, err)
			}
			if skip < 5 {
				t.Errorf("only %d operations could fail", skip)
			}
			break
		}
		if !errors.Is(err, errFull) || l.Err() != nil || s.dirs[0].err() != nil {
			t.Fatalf("operation %d: %v, the log %v", skip, err, l.Err())
		}
		if err := between(s, before, nil); err != nil {
			t.Fatalf("operation %d: %v", skip, err)
		}
		names, _ := mem.List(l.Dir())
		for _, name := range names {
			if strings.HasSuffix(name, segment.CleanedSuffix) || strings.HasSuffix(name, segment.SwapSuffix) {
				t.Fatalf("operation %d: %s is left", skip, name)
			}
		}
	}
	more(t, l)
	limits := plenty()
	limits.freeBytes = func() int64 { return 10 }
	if _, _, err := cleanOnce(l, limits); !errors.Is(err, errFull) || l.CompactionErr() == nil {
		t.Errorf("ten bytes were free: %v, and the log reports %v", err, l.CompactionErr())
	}
	if stats, _, err := cleanOnce(l, limits); !errors.Is(err, errFull) || stats.mapBytes != 0 {
		t.Errorf("the next attempt: %v, after reading %d bytes of keys", err, stats.mapBytes)
	}
	if _, _, err := cleanOnce(l, plenty()); err != nil || l.CompactionErr() != nil {
		t.Errorf("with space: %v, and the log reports %v", err, l.CompactionErr())
	}
}

// A log that is larger than what is free is cleaned to its end: what has been cleaned makes room for the rest.
func TestCompactionOfALogLargerThanTheRoom(t *testing.T) {
	mem := vfs.NewMem()
	s, l := dirtyStore(t, mem)
	defer killed(s)
	want := lastOfKeys(seen(t, l))
	limits := plenty()
	limits.freeBytes = func() int64 { // room for one segment
		if strings.Contains(tree(t, mem, l.Dir()), segment.LogSuffix+segment.DeletedSuffix) {
			return 0
		}
		return int64(l.Config().SegmentBytes)
	}
	stats, cleaned, err := cleanOnce(l, limits)
	if !cleaned || stats.segmentsWritten < 2 {
		t.Fatalf("cleaned %v, with %d segments made: %v", cleaned, stats.segmentsWritten, err)
	}
	if got := lastOfKeys(seen(t, l)); !slices.Equal(got, want) {
		t.Errorf("the log has %v, want %v", got, want)
	}
}

// Where the directory has no room for the longer names of what was cleaned, that goes at once.
func TestCompactionWithoutRoomForNames(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s, l := dirtyStore(t, fault)
	defer killed(s)
	want := lastOfKeys(seen(t, l))
	full := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpRename}, Path: "*" + segment.LogSuffix, Err: errFull})
	mustClean(t, l)
	if full.Hits() == 0 || s.dirs[0].err() != nil {
		t.Fatalf("%d segments were cleaned, and the directory says %v", full.Hits(), s.dirs[0].err())
	}
	if got := lastOfKeys(seen(t, l)); !slices.Equal(got, want) {
		t.Errorf("the log has %v, want %v", got, want)
	}
}

// A cleaning that finds no descriptor for the directory is given up, or goes on when there is one. The log stays online.
func TestCompactionWithoutDescriptors(t *testing.T) {
	for skip := 0; ; skip++ {
		fault := vfs.NewFault(vfs.NewMem())
		s, l := dirtyStore(t, fault)
		rule := fault.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpSyncDir, vfs.OpList}, Path: l.Dir(), Skip: skip, Times: 1, Err: syscall.EMFILE})
		_, cleaned, err := cleanOnce(l, plenty())
		if l.Err() != nil || s.dirs[0].err() != nil || cleaned != (err == nil) || err != nil && !isExhausted(err) {
			t.Errorf("operation %d: cleaned %v, %v; the log: %v", skip, cleaned, err, l.Err())
		}
		killed(s)
		if rule.Hits() == 0 {
			if skip < 3 {
				t.Errorf("only %d operations could fail", skip)
			}
			return
		}
	}
}

// A log that is given up while the cleaner works on it takes nothing with it: the directory stays online.
func TestGivenUpWhileCleaned(t *testing.T) {
	fault := vfs.NewFault(vfs.NewMem())
	s, l := dirtyStore(t, fault)
	defer killed(s)
	fault.SetHook(func(e vfs.Event) {
		if e.Op == vfs.OpSync && strings.HasSuffix(e.Name, segment.LogSuffix+segment.CleanedSuffix) {
			l.TakeOffline(segment.ErrCorrupt)
		}
	})
	_, cleaned, err := cleanOnce(l, plenty())
	if cleaned || !errors.Is(l.Err(), segment.ErrCorrupt) || s.dirs[0].err() != nil {
		t.Errorf("cleaned %v, %v; the log: %v; the directory: %v", cleaned, err, l.Err(), s.dirs[0].err())
	}
	names, err := fault.List(l.Dir())
	if err != nil || strings.Contains(fmt.Sprint(names), segment.CleanedSuffix) || strings.Contains(fmt.Sprint(names), segment.SwapSuffix) {
		t.Errorf("left of the cleaning: %v, %v", names, err)
	}
}
