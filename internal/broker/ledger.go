package broker

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// ledgerPause is the least time between two writes of the ledger.
const ledgerPause = 250 * time.Millisecond

// assess compares the disks with the metadata, before anything is done on its word, and returns what
// the registration has to report. It makes durable that this process may register.
func (b *brokerRole) assess() custody.Report {
	disks := custody.Disks{Node: b.cfg.NodeID, Ledgers: b.readLedgers(), Replicas: b.store.Replicas(), Retained: b.store.Retained(), Missing: b.store.Missing()}
	a := custody.Assess(b.metadata.Image(), disks)
	b.keepsLedger = len(disks.Ledgers) > 0 || a.Report.RolledBack
	b.rollbackUnrecorded.Store(a.Report.RolledBack)
	if a.Report.RolledBack {
		for l := range b.store.All() {
			a.Report.NextProducerID = max(a.Report.NextProducerID, nextProducerID(l))
		}
	}
	if len(a.StaleDirs) > 0 {
		b.outdated = a.Report.Incomplete
	}
	b.logAssessment(a)
	b.table.SetAssessment(a)
	for dir, ledger := range disks.Ledgers {
		// A ledger that does not name this process would make the directory look like an old copy.
		if err := b.store.WriteLedger(dir, ledger.Announce(b.metadata.incarnation).Encode()); err != nil {
			b.deps.Logger.Warn("cannot update the ledger of a data directory; removing it", "directory_id", dir.String(), "err", errors.Join(err, b.store.RemoveLedger(dir)))
		}
	}
	return a.Report
}

// nextProducerID returns an id above all that a log knows.
func nextProducerID(l *log.Log) (next ids.ProducerID) {
	for _, producer := range l.ActiveProducers() {
		next = max(next, producer.ID+1)
	}
	return next
}

// readLedgers leaves out a ledger that cannot be read. Without it less is deleted, not more.
func (b *brokerRole) readLedgers() map[ids.DirectoryID]*custody.Ledger {
	ledgers := make(map[ids.DirectoryID]*custody.Ledger)
	for _, d := range b.store.Dirs() {
		content, err := b.store.ReadLedger(d.ID)
		if err == nil && content == nil {
			continue
		}
		var ledger *custody.Ledger
		if err == nil {
			ledger, err = custody.DecodeLedger(content)
		}
		if err != nil {
			b.deps.Logger.Warn("cannot read the ledger of a data directory; replicas that the metadata does not assign are kept", "dir", d.Path, "err", err)
			continue
		}
		ledgers[d.ID] = ledger
	}
	return ledgers
}

func (b *brokerRole) logAssessment(a *custody.Assessment) {
	if a.Report.RolledBack {
		b.deps.Logger.Error("the cluster's metadata is older than this broker's data: the controllers were restored from a backup, or the quorum was recovered. " +
			"No replica is deleted or truncated on its word, and retention and compaction are paused; run moldau cluster health, and apply lost changes of topics, configs, ACLs and users again")
	}
	for _, dir := range a.StaleDirs {
		b.deps.Logger.Error("a data directory is an old copy: the broker has run since it was made", "directory_id", dir.String())
	}
	img := b.metadata.Image()
	for id, partitions := range a.Report.Incomplete {
		if t, ok := img.TopicByID(id); ok {
			b.deps.Logger.Error("replicas lack records that this broker has acknowledged, and do not lead until they have caught up. "+
				"If a partition stays offline, restore a set-aside replica (moldau partition aside ls), or accept the loss with moldau partition leader --unclean",
				"topic", t.Name, "partitions", partitions)
		}
	}
}

// keepLedger is the step of Start after the replicas that were found have been dealt with. From here on the
// ledger follows the metadata, on a goroutine of its own. It may lag: what it does not list is never deleted.
func (b *brokerRole) keepLedger(context.Context) error {
	done, stopped := make(chan struct{}), make(chan struct{})
	b.ledgerStops = make(chan chan struct{})
	w := ledgerWriter{
		broker:  b,
		written: make(map[ids.DirectoryID]writtenLedger),
		stamps:  make(map[ids.DirectoryID]int64),
		ends:    logEnds(b.store),
	}
	go func() {
		defer close(stopped)
		tick := time.NewTicker(b.checkpointInterval())
		defer tick.Stop()
		for w.write(); ; w.write() {
			select {
			case <-b.metadata.changed:
			case <-tick.C:
				w.raiseStamps()
			case written := <-b.ledgerStops:
				w.writeStopping()
				close(written)
			case <-done:
				w.write()
				return
			}
			w.pause(done)
		}
	}()
	b.onStop(func(context.Context) error {
		close(done)
		<-stopped
		return nil
	})
	return nil
}

// ledgerWriter belongs to the goroutine of keepLedger.
type ledgerWriter struct {
	broker   *brokerRole
	last     custody.Ledger
	written  map[ids.DirectoryID]writtenLedger
	at       time.Time
	stopping ids.UUID                       // see custody.Ledger
	stamps   map[ids.DirectoryID]int64      // to be written
	ends     map[ids.DirectoryID]ids.Offset // of logEnds, when the stamps were last raised
}

type writtenLedger struct {
	content []byte
	stamp   int64
}

func (w *ledgerWriter) pause(done <-chan struct{}) {
	select {
	case <-time.After(ledgerPause - time.Since(w.at)):
	case written := <-w.broker.ledgerStops:
		w.writeStopping()
		close(written)
	case <-done:
	}
}

func (w *ledgerWriter) write() {
	b := w.broker
	hosted := b.metadata.hosted.Load()
	if !b.needsLedger(hosted.Image) {
		return
	}
	ledger := w.last.Next(hosted, b.metadata.incarnation, b.table.Unverified())
	w.last = *ledger
	ledger.Stopping = w.stopping
	for _, d := range b.store.Dirs() {
		ledger.Stamp = w.stamps[d.ID]
		w.update(d.ID, ledger)
	}
	w.publishStamps()
}

// update writes the ledger of one directory, if it has changed.
func (w *ledgerWriter) update(dir ids.DirectoryID, ledger *custody.Ledger) {
	content := ledger.Encode()
	if bytes.Equal(content, w.written[dir].content) {
		return
	}
	err := w.writeTo(dir, content)
	w.at = time.Now()
	if err != nil {
		w.broker.deps.Logger.Debug("cannot write the ledger; retrying", "err", err) // the store reports the disk
		return
	}
	w.written[dir] = writtenLedger{content: content, stamp: ledger.Stamp}
}

// needsLedger is false below metadata.SafetyVersion, where an earlier release may run that would not keep the ledger up to date.
func (b *brokerRole) needsLedger(img *metadata.Image) bool {
	return b.metadata.registered(img) && (b.keepsLedger || !img.Position().IsZero())
}
