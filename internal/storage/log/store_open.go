package log

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// progressEvery is how often a recovery tells how far it is.
const progressLogInterval = 5 * time.Second

// unreadableMax is how many logs of a data directory may be unreadable at a start without a doubt about its disk. Of one that fails as a whole each read may take
// a minute.
const unreadableMax = 3

// OpenStore is NewStore and Open.
func OpenStore(ctx context.Context, cfg StoreConfig) (*Store, error) {
	s, err := NewStore(cfg)
	if err != nil {
		return nil, err
	}
	if err := s.Open(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// NewStore locks the data directories, checks that they belong to this node and gives each its id. They have no logs before Open. A directory
// whose disk fails is offline, and so are its partitions; the store goes on with the others. It changes nothing where it returns an error that is
// about whose directories they are.
func NewStore(cfg StoreConfig) (*Store, error) {
	cfg.setDefaults()
	if len(cfg.Dirs) == 0 {
		return nil, errors.New("log.dirs names no directory")
	}
	s := &Store{cfg: cfg, files: newFileCache(cfg.FS, cfg.OpenFilesMax)}
	s.housekeeping.wake = make(chan struct{}, 1)
	s.cleaner = newLogCleaner(s)
	s.mu.logs = make(map[ids.TopicPartition]*Log)
	s.mu.unopened = make(map[ids.TopicPartition]unopenedDir)
	s.mu.duplicates = make(map[ids.TopicPartition]unopenedDir)
	s.mu.movedAway = make(map[ids.TopicPartition]unopenedDir)
	s.mu.missing = make(map[ids.TopicPartition]unopenedDir)
	s.mu.stale = make(map[staleLog]uint64)
	s.mu.replaced = make(map[ids.TopicPartition]bool)
	s.mu.draining = make(map[staleLog]*staleCleanup)
	s.mu.aside = make(map[string]asideDir)
	s.mu.moves = make(map[ids.TopicPartition]*Move)
	s.mu.promoting = make(map[ids.TopicPartition]unopenedDir)
	paths := make(map[string]bool)
	for _, path := range append(append([]string(nil), cfg.Dirs...), cfg.MetadataDir) {
		path = filepath.Clean(path)
		if len(s.dirs) < len(cfg.Dirs) && paths[path] {
			return nil, fmt.Errorf("log.dirs names %s twice", path)
		}
		if !paths[path] {
			s.dirs = append(s.dirs, newDataDir(s, path))
		}
		paths[path] = true
	}
	if err := s.acquire(); err != nil {
		s.closeUnopened()
		return nil, err
	}
	return s, nil
}

func (s *Store) acquire() error {
	for _, d := range s.dirs {
		if refused, err := d.acquire(); refused {
			return err
		} else if err != nil {
			d.failAtOpen(err)
		}
	}
	if err := s.checkOwners(); err != nil {
		return err
	}
	if err := s.checkDuplicates(); err != nil {
		return err
	}
	if err := s.checkMetadataDir(); err != nil {
		return err
	}
	if d := s.metadataDir(); d.err() == nil {
		d.space.releaseIfLow(d)
		if err := s.cfg.Check(d.meta.DirectoryID); err != nil {
			return err
		}
	}
	for _, d := range s.dirs {
		if d.err() == nil {
			for _, name := range d.foreign {
				s.cfg.Logger.Warn("ignoring an entry of a data directory that is unreadable or that no broker created", "dir", d.path, "name", name)
			}
			if err := d.claim(); err != nil {
				d.failAtOpen(err)
			}
		}
	}
	return s.checkAnyOnline()
}

// Open opens the logs that are in the directories: from the checkpoints alone where they were closed cleanly, else by reading each log from its
// recovery point. Where ctx ends it gives up, as a crash would: the next start reads the logs again. After an error the store is good for Close alone,
// and where they are open it does nothing.
func (s *Store) Open(ctx context.Context) error {
	if s.opened {
		return nil
	}
	var wg sync.WaitGroup
	errs := make([]error, len(s.dirs))
	for i, d := range s.dirs {
		if d.err() != nil {
			continue
		}
		wg.Go(func() {
			refused, err := d.open(ctx)
			if refused || ctx.Err() != nil {
				errs[i] = err
			} else if err != nil {
				d.failAtOpen(err)
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for _, d := range s.dirs {
		if d.err() == nil {
			if err := d.markDirty(); err != nil {
				d.failAtOpen(err)
			}
		}
	}
	s.resolveMovedAway() // which may check logs that the next start has to check again, should this one end
	if err := s.checkAnyOnline(); err != nil {
		return err
	}
	s.found = s.all(nil)
	s.brokerEpoch.Store(s.PreviousBrokerEpoch())
	s.opened = true
	return nil
}

// HasKafkaLogs tells whether a directory holds logs of Apache Kafka that Open has yet to take over.
func (s *Store) HasKafkaLogs() bool {
	return slices.ContainsFunc(s.dirs, func(d *dataDir) bool { return d.err() == nil && d.meta.Format != moldauFormat })
}

// anyOnline returns the errors of the directories of log.dirs where all have failed.
func (s *Store) checkAnyOnline() error {
	var errs []error
	for _, d := range s.dirs[:len(s.cfg.Dirs)] {
		if d.err() == nil {
			return nil
		}
		errs = append(errs, d.err())
	}
	return fmt.Errorf("no data directory can be used: %w", errors.Join(errs...))
}

// failAtOpen takes a directory offline before there is anybody to tell but the log. Nor are logs there known to be damaged any more: they would be replaced
// in another directory, and both be there when this one is back.
func (d *dataDir) failAtOpen(err error) {
	d.takeOffline(err)
	s := d.store
	for _, l := range s.all(d) {
		s.remove(l.tp)
		l.closeAbrupt()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.mu.unopened, func(_ ids.TopicPartition, l unopenedDir) bool { return l.dir == d })
}

// checkDuplicates refuses a partition that two directories hold, unless a move was about to end or they are of different topics.
func (s *Store) checkDuplicates() error {
	in := make(map[string]*dataDir)
	for _, d := range s.dirs {
		for _, name := range d.names {
			if _, ok := parsePartitionDir(name); !ok || name == metadataLogName {
				continue
			}
			other, twice := in[name]
			if in[name] = d; !twice {
				continue
			}
			settled, err := resolveDuplicate(other, d, name)
			if err != nil {
				return fmt.Errorf("partition %s is in two data directories, %s and %s, and which is the one to keep cannot be read: %w", name, other.path, d.path, err)
			}
			if !settled && !s.resolveByLedgers(other, d, name) {
				return fmt.Errorf("partition %s is in two data directories, %s and %s: move the copy that is not wanted away", name, other.path, d.path)
			}
		}
	}
	return nil
}

// checkMetadataDir refuses partitions in a directory that is for the metadata log alone. The controller hears of those of log.dirs, and would have them
// be offline for ever.
func (s *Store) checkMetadataDir() error {
	for _, d := range s.dirs[len(s.cfg.Dirs):] {
		for _, name := range d.names {
			if _, ok := parsePartitionDir(name); ok && name != metadataLogName {
				return fmt.Errorf("%s is the metadata.log.dir and holds partitions, such as %s, but log.dirs does not name it: add %s to log.dirs, or move the partitions away that are not wanted",
					d.path, name, d.path)
			}
		}
	}
	return nil
}

// own makes the directory this node's. Its format stays Kafka's where Kafka's logs are in it: see takeOver.
func (d *dataDir) claim() error {
	d.wasFormatted = d.metaFound
	d.wasInCluster = d.metaFound && d.meta.Format == moldauFormat && d.meta.ClusterID != ""
	d.fromKafka = !d.metaFound || d.meta.Format == 0
	if d.fromKafka && d.holdsLogs() {
		return d.writeMeta(0)
	}
	return d.writeMeta(moldauFormat)
}

// open reads the checkpoints and opens every log of the directory. refused tells that a
// file's content, not the disk, is at fault.
func (d *dataDir) open(ctx context.Context) (refused bool, err error) {
	var offsets [4]map[ids.TopicPartition]ids.Offset
	for i, c := range d.checkpoints() {
		if offsets[i], err = c.read(); err != nil {
			return errors.Is(err, errDamagedFile), err
		}
	}
	if d.shutdownEpoch, err = d.readCleanShutdown(); err != nil {
		return false, err
	}
	d.clean = d.shutdownEpoch != nil || !d.holdsLogs()
	if err := d.removeFutureLogs(); err != nil {
		return false, err
	}
	segments, err := d.readSegmentLists()
	if err != nil {
		return false, err
	}
	optionsOf := func(tp ids.TopicPartition) openOptions {
		return openOptions{
			recoveryPoint: offsets[0][tp], logStart: offsets[1][tp], highWatermark: offsets[2][tp], cleaned: offsets[3][tp],
			segments: segments[tp.String()], clean: d.clean, foreign: d.fromKafka,
		}
	}
	var tps []ids.TopicPartition
	for _, name := range d.names {
		tp, ok := parsePartitionDir(name)
		switch {
		case name == metadataLogName: // the quorum's, which opens it by itself
		case ok && slices.Contains(d.outdated, name):
			d.writeAsideInfo(tp, newAsideInfo(tp, optionsOf(tp), "it was made anew in another data directory while this one was missing"))
			if err := d.setAside(tp); err != nil {
				return false, err
			}
		case ok && !d.duplicates[name].IsZero():
			opts := optionsOf(tp)
			opts.clean = false // a stop in good order may have come since a crash, and has not looked at it
			d.registerDuplicate(tp, unopenedDir{dir: d, offsets: opts, id: d.duplicates[name]})
		case ok:
			tps = append(tps, tp)
		case strings.HasSuffix(name, straySuffix):
			d.registerAside(name)
		case strings.HasSuffix(name, deleteSuffix):
			tp, _ := parseSuffixedDir(name)
			d.store.housekeeping.removeLater(d, name, tp, d.store.cfg.Config(tp.Topic).FileDeleteDelayMs)
		}
	}
	for _, m := range offsets {
		for tp := range m {
			if !d.has(tp.String()) {
				d.markStale(tp)
			}
		}
	}
	renamed := d.renamedDirs()
	for tp := range offsets[0] {
		if !d.has(tp.String()) {
			d.recordIfMissing(tp, optionsOf(tp), renamed)
		}
	}
	if err := d.openLogs(ctx, tps, optionsOf); err != nil || d.meta.Format == moldauFormat {
		return false, err
	}
	return false, d.takeOver()
}

// takeOver makes the directory ours once its logs are open. From then on a gap past the recovery point is what a crash has left, so
// that these points come first.
func (d *dataDir) takeOver() error {
	if err := d.writeCheckpoints(); err != nil {
		return err
	}
	return d.writeMeta(moldauFormat)
}

// openLogs opens the logs of partitions, several at a time, and writes down where they start: once there is a recovery point, a log
// that begins above its line counts as damaged. The recovery points follow at once: a log without one passes for a copied one, and a
// gap that a power cut leaves in it for one that compaction has left.
func (d *dataDir) openLogs(ctx context.Context, tps []ids.TopicPartition, optionsOf func(ids.TopicPartition) openOptions) error {
	p := newRecoveryProgress(d, len(tps))
	inParallel(d.store.cfg.RecoveryThreads, len(tps), func(i int) {
		if ctx.Err() != nil {
			return
		}
		d.openPartition(tps[i], optionsOf(tps[i]))
		p.opened(tps[i])
	})
	if ctx.Err() != nil {
		return context.Cause(ctx) // the checkpoints would lose their lines about logs that are not open
	}
	p.end()
	if err := errors.Join(d.err(), d.checkReadable()); err != nil {
		return err
	}
	err := d.logStarts.write()
	if err == nil {
		err = d.recoveryPoints.write()
	}
	if err != nil && !exhausted(err) {
		return err
	}
	return nil
}

// readsNothing returns an error where logs could not be read and none could.
func (d *dataDir) checkReadable() error {
	logs, others := d.store.contentsOf(d)
	if d.unreadable.Load() == 0 || slices.ContainsFunc(logs, func(l *Log) bool { return l.SizeBytes() > 0 }) {
		return nil
	}
	for _, l := range others {
		if errors.Is(l.err, errUnreadable) {
			return fmt.Errorf("no log can be read: %w: %v", syscall.EIO, l.err) // which is not damage of the logs
		}
	}
	return nil
}

// leaveTwin leaves a directory aside whose partition another data directory has too, of another topic id.
func (d *dataDir) registerDuplicate(tp ids.TopicPartition, twin unopenedDir) {
	s := d.store
	s.cfg.Logger.Warn("partition is also in another data directory, with a different topic id; this copy is used if the other belongs to a deleted topic",
		"dir", filepath.Join(d.path, tp.String()), "topicID", twin.id.String())
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.duplicates[tp] = twin
}

// holdsLogs tells whether there is anything that an unclean end could have harmed.
func (d *dataDir) holdsLogs() bool {
	for _, name := range d.names {
		if _, ok := parsePartitionDir(name); ok {
			return true
		}
	}
	return false
}

// openPartition opens one log. Damage is that partition's alone, and so is a bad sector; any other error of the disk is the directory's.
func (d *dataDir) openPartition(tp ids.TopicPartition, opts openOptions) {
	if d.err() != nil {
		return
	}
	s := d.store
	dir := filepath.Join(d.path, tp.String())
	id, err := d.topicIDOf(dir, opts)
	var to ids.DirectoryID
	if err == nil {
		to, err = readMoveTarget(d.env.fs, dir)
	}
	if !to.IsZero() {
		opts.clean = false // a stop in good order may come before the next crash, and does not look at it
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.movedAway[tp] = unopenedDir{dir: d, offsets: opts, id: id, movedTo: to}
		return
	}
	var l *Log
	if err == nil {
		l, err = d.openWithReserve(tp, id, opts)
	}
	switch {
	case err == nil:
		s.mu.Lock()
		s.mu.logs[tp] = l
		s.mu.Unlock()
		d.failIfOffline(l)
	case errors.Is(err, ErrCorrupt) || errors.Is(err, errDamagedFile) || errors.Is(err, errUnreadable) && d.unreadable.Add(1) <= unreadableMax:
		if !errors.Is(err, ErrCorrupt) {
			err = fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		s.cfg.Logger.Error("partition is offline: its log is damaged. Restore its directory from a backup or another replica, or delete the topic",
			"dir", dir, "cause", err)
		s.mu.Lock()
		s.mu.unopened[tp] = unopenedDir{dir: d, offsets: opts, err: err, id: id}
		s.mu.Unlock()
	default:
		d.takeOffline(fmt.Errorf("opening log %s: %w", tp, err))
	}
}

// topicIDOf reads whose a partition's directory is, zero where it does not tell.
func (d *dataDir) topicIDOf(dir string, opts openOptions) (ids.TopicID, error) {
	id, _, err := readPartitionMetadata(d.env.fs, dir)
	if !errors.Is(err, errDamagedFile) || d.clean || opts.isListed() {
		return id, err
	}
	if c, _, unread := readEpochCache(d.env.fs, dir); unread != nil || len(c.entries) > 0 {
		return id, err // a checkpoint was made of the log, which the data directory does not know
	}
	// The first sync covers this file before anything in the log is promised, so nothing was. The next start would take it for damage.
	return ids.ZeroUUID, d.env.fs.Remove(filepath.Join(dir, partitionMetadataFile))
}

// openWithReserve opens a log. What a check has to write on a full disk gets the room of the reserve, which housekeeping makes again.
func (d *dataDir) openWithReserve(tp ids.TopicPartition, id ids.TopicID, opts openOptions) (*Log, error) {
	cfg := d.store.cfg.Config(tp.Topic)
	l, err := openLog(d.env, d.path, tp, id, cfg, opts)
	if !exhausted(err) || noDescriptor(err) {
		return l, err
	}
	_ = d.env.fs.Remove(filepath.Join(d.path, reserveFile)) // another log may have had it removed
	return openLog(d.env, d.path, tp, id, cfg, opts)
}

// Progress counts the logs that Open has found in the data directories, and those of them that it
// has opened or given up on.
type Progress struct{ Found, Done atomic.Int64 }

// progress tells how far a recovery is. A clean open says nothing.
type recoveryProgress struct {
	dir   *dataDir
	logs  int
	began time.Time

	mu struct {
		sync.Mutex
		done       int
		lastLogged time.Time
	}
}

func newRecoveryProgress(d *dataDir, logs int) *recoveryProgress {
	p := &recoveryProgress{dir: d, logs: logs, began: time.Now()}
	p.mu.lastLogged = p.began
	d.store.cfg.Progress.Found.Add(int64(logs))
	if !d.clean {
		d.store.cfg.Logger.Info("checking logs after an unclean stop", "dir", d.path, "logs", logs)
	}
	return p
}

func (p *recoveryProgress) opened(tp ids.TopicPartition) {
	p.dir.store.cfg.Progress.Done.Add(1)
	p.mu.Lock()
	p.mu.done++
	done, tell := p.mu.done, !p.dir.clean && time.Since(p.mu.lastLogged) >= progressLogInterval
	if tell {
		p.mu.lastLogged = time.Now()
	}
	p.mu.Unlock()
	if tell {
		p.dir.store.cfg.Logger.Info("checking logs", "dir", p.dir.path, "done", done, "of", p.logs, "last", tp.String())
	}
}

func (p *recoveryProgress) end() {
	if !p.dir.clean && p.dir.err() == nil {
		p.dir.store.cfg.Logger.Info("logs checked", "dir", p.dir.path, "logs", p.logs, "took", time.Since(p.began).Round(time.Millisecond))
	}
}
