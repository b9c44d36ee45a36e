package tier

import (
	"cmp"
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

// futureSlack is how far a timestamp may be ahead of the broker's clock without a warning.
const futureSlack = time.Minute

// oldestSegment remembers the first segment that retention has kept, so that a check needs no manifest.
type oldestSegment struct {
	bucket.Segment
	of     metadata.RemoteLog // the state in which it was the first
	below  int64              // the bytes of the segments before it, which are not dropped yet
	warned ids.Offset         // the end of the last segment whose timestamp was logged
}

// retention decides which segments have expired, oldest first.
type retention struct {
	cfg   log.Config
	nowMs int64
	// excess is the number of bytes beyond retention.bytes. Only committed uploads count.
	excess int64
}

// reason returns why a segment has expired, or "" if it has not.
func (r *retention) reason(s bucket.Segment) string {
	newestMs := s.MaxTimestamp
	if newestMs < 0 {
		newestMs = s.UploadedMs
	}
	switch {
	case r.cfg.RetentionBytes >= 0 && r.excess >= s.Bytes:
		return fmt.Sprintf("retention.bytes=%d", r.cfg.RetentionBytes)
	case r.cfg.RetentionMs >= 0 && (s.Records == 0 || r.nowMs-newestMs > r.cfg.RetentionMs):
		return fmt.Sprintf("retention.ms=%d", r.cfg.RetentionMs)
	}
	return ""
}

// retain is the job that applies retention.ms and retention.bytes, by raising the log start offset.
// Records that are not uploaded expire only while uploads are paused.
func (t *task) retain() (more bool, err error) {
	r := t.remote()
	cfg := t.p.Log().Config()
	if r.Detached || !cfg.DeletePolicy || cfg.RetentionMs < 0 && cfg.RetentionBytes < 0 {
		return false, nil
	}
	l, err := t.log()
	if err != nil {
		return false, err
	}
	start, reason, err := t.expiredRemote(l, r)
	if err == nil && start >= r.End && t.p.Policy().Upload.Paused {
		var local ids.Offset
		local, err = l.ExpiredBelow(time.Now(), max(start, l.LocalStartOffset()))
		if local > start {
			start = local
			reason = "retention of a topic whose uploads are paused"
		}
	}
	if err != nil || start <= r.Start {
		return false, err
	}
	if err := t.raiseStart(start); err != nil {
		return false, err
	}
	t.logger.Info("retention has deleted tiered records", "start", start, "reason", reason)
	return false, nil
}

// expiredRemote returns the offset below which the remote log has expired, and why.
func (t *task) expiredRemote(l *log.Log, r metadata.RemoteLog) (start ids.Offset, why string, err error) {
	if r.Start >= r.End {
		return r.Start, "", nil
	}
	rules := retention{cfg: l.Config(), nowMs: time.Now().UnixMilli()}
	if rules.cfg.RetentionBytes >= 0 {
		local, err := l.BytesFrom(max(r.End, l.LocalStartOffset()))
		if err != nil {
			return 0, "", err
		}
		rules.excess = r.Bytes + local - rules.cfg.RetentionBytes
	}
	if o := &t.oldest; o.of == r && o.below == 0 && rules.reason(o.Segment) == "" {
		return r.Start, "", nil
	}
	m, err := t.manifest(r)
	if err != nil {
		return 0, "", err
	}
	start = r.Start
	t.oldest.below = 0
	for s, err := range t.s.cfg.Bucket.Segments(t.ctx, m, 0) {
		if err != nil {
			return 0, "", err
		}
		reason := rules.reason(s)
		if reason == "" && s.End > r.Start {
			t.keepOldest(r, s, rules)
			break
		}
		if s.End > r.Start {
			why = reason
			start = s.End
		}
		rules.excess -= s.Bytes
		t.oldest.below += s.Bytes
	}
	return start, why, nil
}

func (t *task) keepOldest(r metadata.RemoteLog, s bucket.Segment, rules retention) {
	o := &t.oldest
	o.Segment = s
	o.of = r
	if rules.cfg.RetentionMs >= 0 && s.MaxTimestamp-rules.nowMs > futureSlack.Milliseconds() && o.warned != s.End {
		o.warned = s.End
		t.logger.Warn("a record timestamp in the future blocks time-based retention of this and all later records; "+
			"check the producers' clocks and message.timestamp.after.max.ms, and free the space with retention.bytes or by deleting records",
			"offset", s.Base, "timestamp", time.UnixMilli(s.MaxTimestamp).UTC().Format(time.RFC3339))
	}
}

// trim is the job that drops the segments below the log start offset from the manifest.
func (t *task) trim() (more bool, err error) {
	r := t.remote()
	if r.Detached || r.Start == t.trimmed {
		return false, nil
	}
	if t.writesFail() && t.s.cfg.MayDelete() && !t.pinned() {
		// If this fails too, the segments are deleted like any others once the manifest is written.
		_ = t.freeExpired(r)
	}
	if r.Start >= r.End {
		return false, t.trimAll(r)
	}
	_, err = t.edit(r, func(e *bucket.Edit) error { return e.TrimBelow(t.ctx, r.Start) })
	if err == nil {
		t.trimmed = r.Start
	}
	return false, err
}

// writesFail reports whether the last attempt of a job that writes objects has failed.
func (t *task) writesFail() bool {
	return cmp.Or(t.failures[jobTrim].err, t.failures[jobDelete].err, t.failures[jobUpload].err) != nil
}

// freeExpired deletes segments below the log start offset that the manifest still lists. No consumer
// needs them, and a bucket that is full has no space for another manifest until they are gone.
func (t *task) freeExpired(r metadata.RemoteLog) error {
	m, err := t.manifest(r)
	if err != nil {
		return err
	}
	var keys []string
	freed := t.freed
	for s, err := range t.s.cfg.Bucket.Segments(t.ctx, m, freed) {
		if err != nil || s.End > r.Start || len(keys) == deletesMax {
			break
		}
		if !s.Borrowed() {
			keys = append(keys, t.key.SegmentKey(s))
		}
		freed = s.End
	}
	if len(keys) == 0 {
		return nil
	}
	if err := t.s.cfg.Bucket.Delete(t.ctx, keys); err != nil {
		return err
	}
	t.freed = freed
	return nil
}

// trimAll commits a remote log without objects. It needs no manifest, so deleting all remote records is
// the way out if that is lost.
func (t *task) trimAll(r metadata.RemoteLog) error {
	if r.Manifest == (metadata.ManifestID{}) && r.Start == r.End {
		t.trimmed = r.Start
		return nil
	}
	next := withManifest(r, bucket.EmptyManifest(t.key, r.Start))
	next = checked(next)
	if err := t.commit(r, next); err != nil {
		return err
	}
	t.trimmed = r.Start
	t.forgetObjects()
	return nil
}
