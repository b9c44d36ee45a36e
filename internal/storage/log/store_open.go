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
	"syscall"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/segment"
)

// unreadableMax is how many logs in a data directory may hit I/O errors at startup before the whole
// disk counts as failed. On a failed disk, each further read could take a minute.
const unreadableMax = 3

// OpenStore calls NewStore and Open.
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

// NewStore locks the data directories, checks that they belong to this node, and formats those that
// are new. The store has no logs until Open is called. A directory whose disk fails goes offline
// with its partitions, and the store continues with the others. If the ownership check fails, the
// directories are left unchanged.
func NewStore(cfg StoreConfig) (*Store, error) {
	cfg.setDefaults()
	if len(cfg.Dirs) == 0 {
		return nil, errors.New("log.dirs is empty")
	}
	s := &Store{cfg: cfg, files: segment.NewFileCache(cfg.FS, cfg.OpenFilesMax)}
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
	s.mu.retained = make(map[Retained]retainedDir)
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
		if rejected, err := d.acquire(); rejected {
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

// Open loads the logs in all directories. If a directory was closed cleanly, it relies on the
// checkpoints; otherwise it recovers each log from its recovery point. If ctx is canceled, Open
// stops as a crash would, and the next start repeats the recovery. After an error, only Close may
// be called. Calling Open on an open store does nothing.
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
			rejected, err := d.open(ctx)
			if rejected || ctx.Err() != nil {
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
	// This may recover logs. It follows markDirty so that the next start recovers them again if
	// this one is interrupted.
	s.resolveMovedAway()
	if err := s.checkAnyOnline(); err != nil {
		return err
	}
	s.found = s.all(nil)
	s.brokerEpoch.Store(s.PreviousBrokerEpoch())
	s.opened = true
	return nil
}

// HasKafkaLogs reports whether a directory holds logs from Apache Kafka that Open has not taken
// over yet.
func (s *Store) HasKafkaLogs() bool {
	return slices.ContainsFunc(s.dirs, func(d *dataDir) bool { return d.err() == nil && d.meta.Format != moldauFormat })
}

// checkAnyOnline returns an error if every directory of log.dirs is offline.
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

// failAtOpen takes a directory offline during startup, without calling OnDirFailure, and drops its
// logs from the store. It drops the damaged logs too. Otherwise they would be replaced in another
// directory, and both copies would exist once this one is back.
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

// checkMetadataDir returns an error if a dedicated metadata directory holds partitions. Only the
// directories of log.dirs are reported to the controller, so those partitions would stay offline
// forever.
func (s *Store) checkMetadataDir() error {
	for _, d := range s.dirs[len(s.cfg.Dirs):] {
		for _, name := range d.names {
			if _, ok := parsePartitionDir(name); ok && name != metadataLogName {
				return fmt.Errorf("%s is the metadata.log.dir and holds partitions, such as %s, but log.dirs does not name it: add %s to log.dirs, or move the partitions out of it",
					d.path, name, d.path)
			}
		}
	}
	return nil
}

// claim records the state in which the directory was found, and formats it for this node. If it
// holds logs from Apache Kafka, it keeps Kafka's format until takeOver.
func (d *dataDir) claim() error {
	d.wasFormatted = d.metaFound
	d.wasInCluster = d.metaFound && d.meta.Format == moldauFormat && d.meta.ClusterID != ""
	d.fromKafka = !d.metaFound || d.meta.Format == 0
	if d.fromKafka && d.holdsLogs() {
		return d.writeMeta(0)
	}
	return d.writeMeta(moldauFormat)
}

// open reads the checkpoints and opens every log in the directory. rejected reports that the error
// comes from a damaged checkpoint, which must stop the node, rather than from the disk.
func (d *dataDir) open(ctx context.Context) (rejected bool, err error) {
	var offsets [4]map[ids.TopicPartition]ids.Offset
	for i, c := range d.checkpoints() {
		offsets[i], err = c.read()
		if err != nil {
			return errors.Is(err, fileio.ErrDamaged), err
		}
	}
	d.shutdownEpoch, err = d.readCleanShutdown()
	if err != nil {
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
			recoveryPoint: offsets[0][tp],
			logStart:      offsets[1][tp],
			highWatermark: offsets[2][tp],
			cleaned:       offsets[3][tp],
			segments:      segments[tp.String()],
			clean:         d.clean,
			foreign:       d.fromKafka,
		}
	}
	tps, err := d.classifyEntries(optionsOf)
	if err != nil {
		return false, err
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

// classifyEntries returns the partitions whose logs are to be opened. It sets aside, registers or
// schedules the removal of the directory's other entries.
func (d *dataDir) classifyEntries(optionsOf func(ids.TopicPartition) openOptions) ([]ids.TopicPartition, error) {
	var tps []ids.TopicPartition
	for _, name := range d.names {
		tp, ok := parsePartitionDir(name)
		switch {
		case name == metadataLogName: // opened by package quorum
		case ok && slices.Contains(d.outdated, name):
			d.writeAsideInfo(tp, newAsideInfo(tp, optionsOf(tp), "it was recreated in another data directory while this one was missing"))
			if err := d.setAside(tp); err != nil {
				return nil, err
			}
		case ok && !d.duplicates[name].IsZero():
			opts := optionsOf(tp)
			// This log may have missed the recovery from an earlier crash.
			opts.clean = false
			d.registerDuplicate(tp, unopenedDir{dir: d, offsets: opts, id: d.duplicates[name]})
		case ok:
			tps = append(tps, tp)
		case strings.HasSuffix(name, straySuffix):
			d.registerAside(name)
		case strings.HasSuffix(name, retainedSuffix):
			d.registerRetained(name)
		case strings.HasSuffix(name, deleteSuffix):
			tp, _ := parseSuffixedDir(name)
			d.store.housekeeping.removeLater(d, name, tp, d.store.cfg.Config(tp.Topic).FileDeleteDelayMs)
		}
	}
	return tps, nil
}

// takeOver switches a directory from Apache Kafka's format to Moldau's once its logs are open. From
// then on, a gap above a log's recovery point counts as the result of a crash, so the checkpoints
// must be written first.
func (d *dataDir) takeOver() error {
	if err := d.writeCheckpoints(); err != nil {
		return err
	}
	return d.writeMeta(moldauFormat)
}

// openLogs opens the logs of the given partitions in parallel, and then writes two checkpoints.
//
// The log start offsets come first, because a log that has a recovery point counts as damaged if it
// begins above its checkpointed start. The recovery points follow immediately, because a log
// without one is treated as copied from elsewhere, and a gap from a power loss in it would be
// mistaken for compaction.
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
		return context.Cause(ctx) // a checkpoint would now drop the unopened logs
	}
	p.end()
	if err := errors.Join(d.err(), d.checkReadable()); err != nil {
		return err
	}
	err := d.logStarts.write()
	if err == nil {
		err = d.recoveryPoints.write()
	}
	if err != nil && !isExhausted(err) {
		return err
	}
	return nil
}

// checkReadable returns an error if some logs hit I/O errors and no log with data could be opened.
// That indicates a failed disk rather than bad sectors.
func (d *dataDir) checkReadable() error {
	logs, others := d.store.contentsOf(d)
	if d.unreadable.Load() == 0 || slices.ContainsFunc(logs, func(l *Log) bool { return l.SizeBytes() > 0 }) {
		return nil
	}
	for _, l := range others {
		if errors.Is(l.err, fileio.ErrUnreadable) {
			// l.err is not wrapped, so that the result is not mistaken for log damage.
			return fmt.Errorf("no log can be read: %w: %v", syscall.EIO, l.err)
		}
	}
	return nil
}

// holdsLogs reports whether the directory held any partition directories at startup.
func (d *dataDir) holdsLogs() bool {
	for _, name := range d.names {
		if _, ok := parsePartitionDir(name); ok {
			return true
		}
	}
	return false
}

// openPartition opens one log and adds it to the store. Corruption or a bad sector takes only that
// partition offline. Any other disk error takes the directory offline.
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
		// This log may stay unopened, and so miss its recovery, until after a clean shutdown.
		opts.clean = false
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
	case errors.Is(err, segment.ErrCorrupt) || errors.Is(err, fileio.ErrDamaged) || errors.Is(err, fileio.ErrUnreadable) && d.unreadable.Add(1) <= unreadableMax:
		if !errors.Is(err, segment.ErrCorrupt) {
			err = fmt.Errorf("%w: %w", segment.ErrCorrupt, err)
		}
		s.cfg.Logger.Error("partition is offline: its log is damaged. Restore its directory from a backup or another replica (docs/operate/backup.md#damaged-files), or delete the topic",
			"dir", dir, "cause", err)
		s.mu.Lock()
		s.mu.unopened[tp] = unopenedDir{dir: d, offsets: opts, err: err, id: id}
		s.mu.Unlock()
	default:
		d.takeOffline(fmt.Errorf("opening log %s: %w", tp, err))
	}
}

// topicIDOf reads the topic id of a partition directory. It returns zero if the id is unknown.
func (d *dataDir) topicIDOf(dir string, opts openOptions) (ids.TopicID, error) {
	id, _, err := readPartitionMetadata(d.env.fs, dir)
	if !errors.Is(err, fileio.ErrDamaged) || d.clean || opts.isListed() {
		return id, err
	}
	if c, _, unread := epoch.Read(d.env.fs, dir); unread != nil || c.Len() > 0 {
		return id, err // the log has been checkpointed before, so the damage is real
	}
	// The first sync of a log covers partition.metadata, so no record was ever acknowledged as
	// durable. Remove the torn file, or the next start would report it as damage.
	return ids.ZeroUUID, d.env.fs.Remove(filepath.Join(dir, partitionMetadataFile))
}

// openWithReserve opens a log. If recovery runs out of disk space, it removes the reserve file and
// tries again. Housekeeping recreates the reserve later.
func (d *dataDir) openWithReserve(tp ids.TopicPartition, id ids.TopicID, opts openOptions) (*Log, error) {
	cfg := d.store.cfg.Config(tp.Topic)
	l, err := openLog(d.env, d.path, tp, id, cfg, opts)
	if !isExhausted(err) || isOutOfDescriptors(err) {
		return l, err
	}
	_ = d.env.fs.Remove(filepath.Join(d.path, reserveFile)) // another log may have removed it
	return openLog(d.env, d.path, tp, id, cfg, opts)
}
