package tier

import (
	"context"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/remoteclean"
)

// cleaning is the state of the compaction of a remote log.
type cleaning struct {
	pass *remoteclean.Pass // nil unless one is under way

	// dueMs is when the next pass is due, given that manifest and config.
	dueMs    int64
	manifest metadata.ManifestID
	cfg      log.Config
}

// clean is the job that compacts the remote log, one piece of a pass at a time.
func (t *task) clean() (more bool, err error) {
	r := t.remote()
	if !t.mayClean() || r.ServedEnd() <= r.Start {
		t.dropPass()
		return false, nil
	}
	if t.cleaning.pass == nil {
		if began, err := t.beginPass(r); !began {
			return false, err
		}
	}
	done := false
	_, err = t.edit(r, func(e *bucket.Edit) (err error) {
		done, err = t.cleaning.pass.Step(t.ctx, e, time.Now().UnixMilli())
		if err == nil && !t.mayClean() {
			return errNotReady // compaction was turned off or limited meanwhile
		}
		return err
	})
	if bucket.IsLost(err) {
		t.suspectLoss()
	}
	if err == nil && done {
		t.reportPass(t.cleaning.pass.Stats())
	}
	if err != nil || done {
		t.dropPass()
	}
	return true, err
}

func (t *task) reportPass(stats remoteclean.Stats) {
	t.s.counters.cleanings.Add(1)
	t.logger.Info("compacted the remote log", "bytesRead", stats.BytesRead, "bytesWritten", stats.BytesWritten, "removed", stats.Removed)
	if stats.Keyless > 0 {
		t.logger.Warn("compaction has removed records that have no key", "records", stats.Keyless)
	}
}

func (t *task) mayClean() bool {
	settings := t.s.cfg.Settings()
	cfg, began := t.p.Log().Config(), &t.cleaning.cfg
	if t.cleaning.pass != nil && cfg.Linked && (!began.Linked || cfg.LinkCompacted < began.LinkCompacted) {
		return false // a link was reversed, so the pass may be ahead of its source
	}
	return cfg.CompactPolicy && settings.Cleaner.Enable && !settings.CleanupPaused
}

// beginPass begins a pass if one is due, and if fewer than log.cleaner.threads are under way.
func (t *task) beginPass(r metadata.RemoteLog) (began bool, err error) {
	c := &t.cleaning
	cfg := t.p.Log().Config()
	now := time.Now()
	if c.manifest != r.Manifest || c.cfg != cfg {
		m, err := t.manifest(r)
		if err != nil {
			return false, err
		}
		c.dueMs, err = remoteclean.DueMs(t.ctx, t.s.cfg.Bucket, m, t.cleanerConfig(cfg), now.UnixMilli())
		if err != nil {
			return false, err
		}
		c.manifest = r.Manifest
		c.cfg = cfg
	}
	if now.UnixMilli() < c.dueMs {
		t.wakeAt(time.UnixMilli(min(c.dueMs, t.next.UnixMilli())))
		return false, nil
	}
	if int(t.s.passes.Add(1)) > t.settings.Cleaner.Threads {
		t.s.passes.Add(-1)
		t.wakeAt(now)
		return false, nil
	}
	c.pass = remoteclean.NewPass(t.cleanerConfig(cfg), now.UnixMilli())
	return true, nil
}

// dropPass ends the pass that is under way, if there is one.
func (t *task) dropPass() {
	if t.cleaning.pass != nil {
		t.cleaning = cleaning{}
		t.s.passes.Add(-1)
	}
}

func (t *task) cleanerConfig(cfg log.Config) remoteclean.Config {
	cleaner := t.settings.Cleaner
	c := remoteclean.Config{
		MinCleanableRatio:  cfg.MinCleanableRatio,
		DeleteRetentionMs:  cfg.DeleteRetentionMs,
		MinCompactionLagMs: cfg.MinCompactionLagMs,
		MaxCompactionLagMs: cfg.MaxCompactionLagMs,
		Linked:             cfg.Linked,
		LinkCompacted:      cfg.LinkCompacted,
		MapBytes:           cleaner.DedupeBufferBytes / int64(max(1, cleaner.Threads)),
		Throttle:           t.throttleCleaning,
	}
	// Retention deletes whole segments, so merging must not make them coarser than local ones.
	if cfg.DeletePolicy && cfg.RetentionMs >= 0 {
		c.MergeSpanMs = max(1, min(cfg.SegmentMs, cfg.RetentionMs))
	}
	if cfg.DeletePolicy && cfg.RetentionBytes >= 0 {
		c.SegmentBytes = min(bucket.SegmentBytes, int64(cfg.SegmentBytes))
	}
	return c
}

// throttleCleaning applies log.cleaner.io.max.bytes.per.second.
func (t *task) throttleCleaning(ctx context.Context, bytes int64) error {
	return t.s.cleaning.Wait(ctx, bytes, func() float64 { return t.s.cfg.Settings().Cleaner.IOBytesPerSecond })
}
