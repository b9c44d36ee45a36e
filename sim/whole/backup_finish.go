package whole

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// A frozenPrefix is the backup of a destroyed site, which later ones may only read.
type frozenPrefix struct {
	objects *objstore.Memory
	prefix  string
	had     map[string]string
}

func (w *backupWorld) freeze(prefix string) *frozenPrefix {
	f := &frozenPrefix{objects: w.objects, prefix: prefix}
	f.had = f.contents()
	return f
}

func (f *frozenPrefix) contents() map[string]string {
	contents := map[string]string{}
	for _, o := range f.objects.Objects(f.prefix) {
		contents[o.Key] = string(f.objects.Content(o.Key))
	}
	return contents
}

// check passes if f is nil.
func (f *frozenPrefix) check() error {
	if f != nil && !maps.Equal(f.had, f.contents()) {
		return fmt.Errorf("a restore to another prefix has changed the objects of %s", f.prefix)
	}
	return nil
}

// finishBackup lets the last site work and heal. Then it must need no other prefix, and no object that nothing reaches.
func (s *site) finishBackup(lasting time.Duration, source *frozenPrefix) error {
	s.work(lasting, s.disturbSite, s.endAllFaults)
	if err := cmp.Or(s.failure(), s.awaitWhole(recoveryMax)); err != nil {
		return err
	}
	for _, step := range []func() error{s.finishCopies, s.awaitPoint, s.awaitTidyBackup, source.check, s.checkCuts} {
		if err := step(); err != nil {
			return err
		}
	}
	for _, o := range s.bucket.objects.Objects("") {
		if !strings.HasPrefix(o.Key, s.prefix) {
			s.bucket.objects.Remove(o.Key)
		}
	}
	if _, err := s.verifyRetained(time.Now()); err != nil {
		return err
	}
	v, err := s.readServed()
	if err != nil {
		return err
	}
	if _, err := s.journal.judge(v, v.ends, time.Now()); err != nil {
		return fmt.Errorf("at the end: %w", err)
	}
	return nil
}

// finishCopies runs the copiers until they have committed all of their input, and no transaction is open.
func (s *site) finishCopies() error {
	load, endLoad := context.WithCancel(context.Background())
	defer s.writing.Wait()
	defer endLoad()
	s.startCopiers(load)
	cl := s.client(s.operator)
	defer cl.Close()
	for i := range tellers { // a new producer aborts what the last one has left
		teller := s.client(s.operator, tellerOptions(i)...)
		_, _, err := teller.ProducerID(load)
		teller.Close()
		s.trace.add("operator: fences teller %d: %v", i, err)
	}
	return eventually(recoveryMax, "copying the input", func(ctx context.Context) error {
		ends, endsErr := stableEnds(ctx, cl)
		positions, err := fetchPositions(ctx, cl)
		for p, end := range ends {
			for group, at := range positions {
				if p.topic == eventsTopic.name && at[p] != end {
					return fmt.Errorf("group %s is at %d of %v, which ends at %d", group, at[p], p, end)
				}
			}
		}
		return cmp.Or(endsErr, err)
	})
}

// awaitTidyBackup waits until old points have expired, nothing is borrowed, and every object is needed.
func (s *site) awaitTidyBackup() error {
	return eventually(recoveryMax, "tidying the bucket", func(ctx context.Context) error {
		time.Sleep(taskInterval)
		if err := s.collectPoints(); err != nil {
			return err
		}
		needed := reach{}
		if err := cmp.Or(s.reachPoints(ctx, needed), s.reachRemoteLogs(ctx, needed)); err != nil {
			return err
		}
		var orphans []string
		for _, o := range s.bucket.objects.Objects(s.prefix) {
			key := strings.TrimPrefix(o.Key, s.prefix)
			if !needed[key] && !isBookkeeping(key) {
				orphans = append(orphans, key)
			}
		}
		if len(orphans) > 0 {
			return fmt.Errorf("orphan: nothing needs %d objects, such as %v", len(orphans), orphans[:min(len(orphans), 8)])
		}
		return nil
	})
}

// isBookkeeping reports whether a key may stay although no point and no log reaches it. A broker that is
// killed while it probes the bucket leaves its scratch objects.
func isBookkeeping(key string) bool {
	return strings.HasPrefix(key, "owners/") || strings.HasPrefix(key, "probes/") ||
		strings.HasPrefix(key, "backup/points/") || strings.HasSuffix(key, ".started.json")
}

// reach is a set of keys below a prefix.
type reach map[string]bool

func (r reach) add(area bucket.Area, keys ...string) {
	for _, key := range keys {
		r[path.Join(string(area), key)] = true
	}
}

// addLog adds a manifest and its objects. It fails if one is borrowed.
func (r reach) addLog(ctx context.Context, b *bucket.Bucket, area bucket.Area, p bucket.Partition, id bucket.ObjectID) error {
	if id.IsZero() {
		return nil
	}
	m, err := b.In(area).Manifest(ctx, p, id)
	if err != nil {
		return err
	}
	r.add(area, manifestKeys(p, m)...)
	for segment, err := range b.In(area).Segments(ctx, m, 0) {
		if err != nil {
			return err
		}
		if segment.Borrowed() {
			return fmt.Errorf("%s still borrows the segment at offset %d", p.ManifestKey(id), segment.Base)
		}
		r.add(area, p.SegmentKey(segment))
	}
	return nil
}

func (s *site) reachPoints(ctx context.Context, needed reach) error {
	b := s.openBucket()
	listed, err := b.Points(ctx)
	if err != nil {
		return err
	}
	for _, id := range listed {
		if age := time.Since(time.UnixMilli(id.TimeMs)); age > backupRetention+3*backupInterval {
			return fmt.Errorf("point %d has not expired after %v", id.Number, age)
		}
		for _, t := range s.points[id].Topics {
			for number, p := range t.Partitions {
				if err := needed.addLog(ctx, b, p.Area, bucket.Partition{Topic: t.ID, Number: int32(number)}, p.Manifest); err != nil {
					return fmt.Errorf("point %d, topic %s: %w", id.Number, t.Name, err)
				}
				for _, piece := range p.Tail {
					needed.add(p.TailArea(), bucket.TailKey(t.ID, piece.Object))
				}
			}
		}
	}
	return nil
}

// reachRemoteLogs adds the newest commit of each partition, and the objects of those that are tiered.
func (s *site) reachRemoteLogs(ctx context.Context, needed reach) error {
	b := s.openBucket()
	partitions, err := b.Partitions(ctx)
	if err != nil {
		return err
	}
	for _, p := range partitions {
		commit, err := b.LatestCommit(ctx, p)
		if err != nil {
			return err
		}
		needed.add(bucket.Tiered, p.CommitKey(commit.Generation))
		if commit.Detached {
			continue
		}
		if err := needed.addLog(ctx, b, bucket.Tiered, p, commit.Manifest); err != nil {
			return err
		}
	}
	return nil
}
