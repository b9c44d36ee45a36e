package restore

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// withThreePoints returns a world whose first point has expired.
func withThreePoints(t *testing.T) *world {
	w := newWorld(t)
	a := w.topic("a", bucket.Backup, plain("0").upload().txn(-1, "1"))
	w.point(nil, a)
	w.point(nil, a)
	backup := metadata.Backup{Version: 9, Oldest: metadata.RestorePoint{Number: 2}, Latest: metadata.RestorePoint{Number: 2}}
	w.point([]metadata.Record{&metadata.BackupRecord{Backup: backup}}, a)
	return w
}

func TestBadInputChangesNothing(t *testing.T) {
	tests := map[string]struct {
		spoil func(*world, *Cluster)
		says  string
	}{
		"wrong key":  {func(w *world, c *Cluster) { c.Config.Backup.Key = newKey(w.t, "b") }, "another key"},
		"no key":     {func(_ *world, c *Cluster) { c.Config.Backup.Key = nil }, "--without-secrets"},
		"expired":    {func(_ *world, c *Cluster) { c.At = pointTime(1) }, "reaches from 1970-01-01T00:02:00.000Z to 1970-01-01T00:03:00.000Z"},
		"no backup":  {func(w *world, c *Cluster) { c.Source = w.open(objstore.NewMemory(), nil) }, "no restore point in the bucket"},
		"bad newest": {func(w *world, _ *Cluster) { w.damage(w.keyOf("backup/points/", "", 2)) }, "give --at 1970-01-01T00:02:00.000Z"},
		"no segment": {func(w *world, _ *Cluster) { w.old.Remove(w.keyOf("backup/", ".segment", 0)) }, "partition a-0"},
		"archived":   {func(w *world, _ *Cluster) { w.old.Archive(w.keyOf("backup/", ".segment", 0), true) }, "archived"},
		"bad tail": {func(w *world, _ *Cluster) {
			for _, o := range w.old.Objects("backup/topics/") {
				if o.Size > 0 && o.Key[len(o.Key)-5:] == ".tail" {
					w.damage(o.Key)
				}
			}
		}, "checksum"},
		"newer format": {func(w *world, _ *Cluster) {
			w.old.Overwrite(w.keyOf("backup/", ".manifest", 0), []byte(`{"format":"moldau.manifest","version":2}`))
		}, "upgrade Moldau"},
		"used directory": {func(w *world, c *Cluster) { w.must(c.FS.MkdirAll("/data/orders-0")) }, "/data is not empty (it has orders-0)"},
		"declined": {func(_ *world, c *Cluster) {
			c.Confirm = func(backupapi.Restore) error { return errors.New("declined") }
		}, "declined"},
	}
	for name, test := range tests {
		for _, url := range []string{oldURL, newURL} {
			t.Run(name, func(t *testing.T) {
				w := withThreePoints(t)
				c := w.cluster(url, Options{})
				test.spoil(w, c)
				before := contents(w.old)
				_, err := c.Restore(t.Context())
				mustSay(t, err, test.says)
				founding, _ := ReadFounding(c.FS, "/data")
				if !maps.Equal(contents(w.old), before) || len(contents(w.new)) > 0 || founding != nil {
					t.Error("something was changed")
				}
			})
		}
	}
}

func TestPointBeforeADamagedOneCanBeSelected(t *testing.T) {
	w := withThreePoints(t)
	w.damage(w.keyOf("backup/points/", "", 2))
	if point, err := Select(t.Context(), w.source, pointTime(3).Add(-time.Millisecond)); err != nil || point.Number != 2 {
		t.Fatalf("got %v, %v", point, err)
	}
	if b := w.restore(w.cluster(oldURL, Options{At: pointTime(2)})).img.Backup(); b.Latest.Number != 3 {
		t.Errorf("the backup continues with %+v", b)
	}
}

func TestDrillOnlyReadsAndNeedsAnEmptyTarget(t *testing.T) {
	w := withThreePoints(t)
	before := contents(w.old)
	if _, err := w.cluster(newURL, Options{DryRun: true}).Restore(t.Context()); err != nil || len(contents(w.new)) > 0 {
		t.Fatalf("a dry run has returned %v, and written %v", err, w.new.Objects(""))
	}
	c := w.cluster(newURL, Options{})
	r := w.restore(c)
	if p := r.mustHave("a", "0", "1"); p.segments[0].Source.URL != oldURL || r.img.Backup().HasPoints() || !maps.Equal(contents(w.old), before) {
		t.Errorf("got the segments %+v and %+v, or the source has changed", p.segments, r.img.Backup())
	}
	w.must(c.Target.StartPlan(t.Context(), r.img.Backup().Plan, r.started(time.Now())))
	_, err := w.cluster(newURL, Options{Replace: true}).Restore(t.Context())
	mustSay(t, err, newURL+", is not empty")
}

func TestLaterRunsReuseThePlan(t *testing.T) {
	w := withThreePoints(t)
	c := w.cluster(newURL, Options{At: pointTime(2), Brokers: 2})
	first := w.restore(c)
	prepared := contents(w.new)
	for _, again := range []*Cluster{c, w.cluster(newURL, Options{At: pointTime(2)})} {
		if r := w.restore(again); r.ClusterID != first.ClusterID || !maps.Equal(contents(w.new), prepared) {
			t.Errorf("a later run has changed the bucket")
		}
	}
	for says, opts := range map[string]Options{
		"--at 1970-01-01T00:02:00.000Z;":                  {At: pointTime(3)},
		"the newest point is of 1970-01-01T00:03:00.000Z": {},
		"--brokers 2":      {At: pointTime(2), Brokers: 3},
		"--download=false": {At: pointTime(2), Download: true},
	} {
		_, err := w.cluster(newURL, opts).Restore(t.Context())
		mustSay(t, err, says, "--replace")
	}
	replaced := w.restore(w.cluster(newURL, Options{Replace: true}))
	if replaced.ClusterID == first.ClusterID || replaced.Point.Number != 3 || len(w.new.Objects("backup/plans/")) != 1 {
		t.Errorf("got point %d and the objects %v", replaced.Point.Number, w.new.Objects(""))
	}
	replaced.mustHave("a", "0", "1")
}

func TestRunsAtTheSameTimeAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := withThreePoints(t)
		slow := objstore.NewFaulty(w.old)
		slow.SetHook(func(objstore.Op, string) objstore.Fault { return objstore.Fault{Delay: time.Millisecond} })
		var running sync.WaitGroup
		var disks []vfs.FS
		for range 3 {
			c := w.cluster(oldURL, Options{})
			c.Source = w.open(slow, w.key)
			c.Target = c.Source
			disks = append(disks, c.FS)
			running.Go(func() {
				if _, err := c.Restore(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		running.Wait()
		r := w.restore(w.cluster(oldURL, Options{}))
		for _, disk := range disks {
			if f, err := ReadFounding(disk, "/data"); err != nil || f == nil || f.ClusterID != r.ClusterID {
				t.Errorf("got %+v, %v", f, err)
			}
		}
	})
}

func TestRestoreResumesAfterEachWrite(t *testing.T) {
	for _, url := range []string{oldURL, newURL} {
		for last := int64(1); ; last++ {
			w := withThreePoints(t)
			c := w.cluster(url, Options{})
			killed := objstore.NewFaulty(map[string]objstore.Store{oldURL: w.old, newURL: w.new}[url])
			var writes atomic.Int64
			killed.SetHook(func(op objstore.Op, _ string) objstore.Fault {
				if (op == objstore.OpPut || op == objstore.OpCreate) && writes.Add(1) >= last {
					return objstore.Fault{Err: errors.New("killed"), Applied: true}
				}
				return objstore.Fault{}
			})
			if c.Target = w.open(killed, w.key); url == oldURL {
				c.Source = c.Target
			}
			if _, err := c.Restore(t.Context()); err == nil {
				break
			}
			w.restore(w.cluster(url, Options{})).mustHave("a", "0", "1")
		}
	}
}

func TestRestoreInPlaceWaitsUntilTheOwnerIsQuiet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := withThreePoints(t)
		renew := func(epoch int64) {
			// The old cluster's clock is ahead.
			o := bucket.Owner{Epoch: epoch, ID: ids.NewUUID(), WrittenMs: time.Now().Add(time.Hour).UnixMilli(), RenewalMs: 10_000}
			if err := w.source.PutOwner(t.Context(), o); err != nil {
				t.Error(err)
			}
		}
		renew(1)
		time.AfterFunc(25*time.Second, func() { renew(2) })
		var told string
		c := w.cluster(oldURL, Options{Notify: func(message string) { told = message }})
		if _, err := c.Restore(t.Context()); !errors.Is(err, ErrInUse) || len(w.old.Objects("backup/plans/")) > 0 {
			t.Fatalf("got %v", err)
		}
		mustSay(t, told, "Watching it for 30")
		first := w.restore(c)
		if claim := first.img.RemoteOwner(); claim.Epoch != 3 || claim.Claimed != 3 {
			t.Errorf("got the claim %+v", claim)
		}

		// That cluster is lost before it has taken a point.
		w.must(c.Target.StartPlan(t.Context(), first.img.Backup().Plan, first.started(time.Now())))
		second := w.restore(w.cluster(oldURL, Options{}))
		a, b := first.find("a").Partitions[0], second.find("a").Partitions[0]
		if b.LeaderEpoch <= a.LeaderEpoch+1000 || b.Log.Generation <= a.Log.Generation || second.img.NextProducerID() <= first.img.NextProducerID() {
			t.Errorf("%+v follows %+v", b, a)
		}
	})
}

func TestRestoreInPlaceContinuesTheBackup(t *testing.T) {
	w := newWorld(t)
	grown := w.topic("grown", bucket.Tiered, plain("0").upload().txn(-1, "1"), plain("added").upload())
	before := grown
	before.Partitions = grown.Partitions[:1]
	deleted := w.topic("deleted", bucket.Tiered, plain("0").upload())
	later := w.topic("later", bucket.Tiered, plain("0").upload())
	optedOut := w.topic("opted-out", bucket.Tiered, plain("0").upload())
	optedOut.Omitted = bucket.OptedOut
	gone := ids.NewUUID()
	w.point(nil)
	w.point(nil, deleted, before)
	w.point([]metadata.Record{
		&metadata.BackupTopicRecord{Topic: metadata.BackupTopic{ID: deleted.ID, Name: "deleted", Last: 2}},
		&metadata.BackupTopicRecord{Topic: metadata.BackupTopic{ID: optedOut.ID, Name: "opted-out", Last: 2}},
		&metadata.DeletedRemoteTopicRecord{TopicID: deleted.ID, Name: "deleted"},
		&metadata.DeletedRemoteTopicRecord{TopicID: gone, Name: "gone"},
	}, grown, later, optedOut)

	r := w.restore(w.cluster(oldURL, Options{At: pointTime(2)}))
	r.mustHave("grown", "0", "1")
	if log := r.find("grown").Partitions[0].Log; log.Borrowed != 0 || log.Generation < 1000 {
		t.Errorf("a tiered partition has %+v", log)
	}
	if generation, err := w.source.LatestGeneration(t.Context(), bucket.Partition{Topic: grown.ID, Number: 1}); generation != 0 || err != nil {
		t.Errorf("the partition that was added has generation %d, %v", generation, err)
	}
	if b := r.img.Backup(); b.Oldest.Number != 1 || b.Latest.Number != 3 || !slices.Equal(b.Holds, []metadata.BackupHold{{From: 2, Until: metadata.HoldOpen}}) {
		t.Errorf("got %+v", b)
	}
	last := map[string]int64{}
	for topic := range r.img.BackupTopics() {
		last[topic.Name] = topic.Last
	}
	if want := map[string]int64{"deleted": 0, "grown": 0, "later": 3, "opted-out": 2}; !maps.Equal(last, want) {
		t.Errorf("the backup has %v, want %v", last, want)
	}
	if got := maps.Collect(r.img.DeletedRemoteTopics()); !maps.Equal(got, map[ids.TopicID]string{gone: "gone", later.ID: "later"}) {
		t.Errorf("%v are deleted", got)
	}
	mustSay(t, r.Report.Notes, "records of 1 tiered topic that")
}
