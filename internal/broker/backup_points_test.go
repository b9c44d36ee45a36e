package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// Each record is written after the one before it, on another broker. No point has one without the other.
func TestPointsKeepTheCausalOrder(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		topics := []string{"a", "b", "c"}
		for i, topic := range topics {
			c.createOn(topic, []int32{int32(i + 1)})
		}
		c.now()
		virtual.SetDelay(2 * time.Millisecond)
		var stop atomic.Bool
		var writer sync.WaitGroup
		defer writer.Wait()
		defer stop.Store(true)
		writer.Go(func() {
			for n := 0; !stop.Load(); n++ {
				if err := c.appendOn(n%3, topics[n%3], "k", []byte("v")); err != nil {
					t.Error(err)
					return
				}
				time.Sleep(200 * time.Microsecond)
			}
		})
		for last, n := ids.Offset(0), 0; n < 5; n++ {
			point := c.now()
			a, b, third := c.entryIn(point, "a").End, c.entryIn(point, "b").End, c.entryIn(point, "c").End
			if a < b || b < third || third < a-1 || a <= last {
				t.Fatalf("point %d ends at %d, %d and %d, after %d", point.Number, a, b, third, last)
			}
			if got := len(c.recordsIn(point, "b")); got != int(b) {
				t.Fatalf("point %d has %d of %d records", point.Number, got, b)
			}
			last = a
		}
	})
}

// A cut for which a gate has opened by itself does not count, and appends go on.
func TestPointsOfSlowCutsAreVoid(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{1})
		before := c.now()
		virtual.SetDelay(150 * time.Millisecond)
		_, err := c.tryNow(15 * time.Second)
		c.mustSay(fmt.Sprint(err), "in time", "to pause their appends")
		c.put("t", "k", "v", 0)
		if latest := c.status().Latest.Number; latest != before.Number {
			t.Fatalf("point %d was taken", latest)
		}
		virtual.SetDelay(0)
		c.mustHave(c.now(), "t", "v")
	})
}

func TestPointsAreRepairedAfterAVerification(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{2})
		c.put("t", "k", "v", 0)
		c.now()
		time.Sleep(2 * time.Second) // for the check of the objects after a start
		for _, o := range c.objects.Objects("backup/topics/") {
			c.objects.Overwrite(o.Key, make([]byte, o.Size))
		}
		verified, err := c.running().verifyPoint(t.Context(), time.Time{})
		c.must(err)
		c.mustSay(fmt.Sprint(verified.Problems, verified.Notes), "partition t-0", "upload")
		c.mustHave(c.now(), "t", "v")
	})
}

func TestPointsCostNoRequestForIdlePartitions(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.create("many", 12)
		c.createOn("large", []int32{2})
		c.createOn("empty", []int32{3})
		c.putMany("large", nil, 3, 500<<10)
		c.write("many", 12, 24)
		if got := countSuffix(c.requestsDuring(func() { c.now() }), ".tail"); got != 3 {
			t.Errorf("a topic on three brokers took %d tail objects", got)
		}
		c.stop(1)
		c.start(1)
		c.now()
		time.Sleep(2 * time.Second) // for the check of the objects after a start
		// The coordinator writes the point, and the other two read the one before.
		if got := c.requestsDuring(func() { c.now() }); len(got) != 3 || countSuffix(got, ".json.gz") != 3 {
			t.Errorf("an idle cluster made the requests %q", got)
		}
	})
}

func TestPointsTurnTailsIntoSegmentsAndDropDeletedRecords(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{2, 3})
		var values []string
		step := func(records, size, pieces int, segments bool) *bucket.PointPartition {
			t.Helper()
			values = c.putMany("t", values, records, size)
			point := c.now()
			e := c.entryIn(point, "t")
			c.mustHave(point, "t", values[e.Start:]...)
			if len(e.Tail) != pieces || e.Manifest.IsZero() == segments {
				t.Fatalf("after %d records the entry is %+v", len(values), e)
			}
			return e
		}
		step(1, 10, 1, false)
		step(1, 10, 1, false)
		for pieces := 1; pieces <= 8; pieces++ {
			step(1, 20<<10, pieces, false)
		}
		step(1, 10, 0, true)
		whole := step(3, 500<<10, 0, true)
		c.deleteBelow("t", 5)
		if e := step(1, 10, 1, true); e.Start != 5 || e.Manifest != whole.Manifest {
			t.Fatalf("after a deletion within a segment the entry is %+v", e)
		}
		c.deleteBelow("t", 12)
		if e := step(0, 0, 1, true); e.Manifest == whole.Manifest || e.Bytes >= whole.Bytes {
			t.Fatalf("after the deletion of a segment the entry is %+v", e)
		}
		c.deleteBelow("t", 15)
		step(0, 0, 0, false)
		step(1, 10, 1, false)
	})
}

func TestPointsFollowLeaders(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{1, 2}, "unclean.leader.election.enable", "true", "min.insync.replicas", "1")
		values := c.putMany("t", nil, 3, 500<<10)
		first := c.entryIn(c.now(), "t")
		c.stop(0) // the coordinator too
		values = c.putMany("t", values, 1, 10)
		point := c.now()
		c.mustHave(point, "t", values...)
		if e := c.entryIn(point, "t"); e.Manifest != first.Manifest {
			t.Fatalf("the new leader has %+v after %+v", e, first)
		}

		// Node 1 lacks the last record, and writes another at its offset.
		c.start(0)
		c.settled("t", 1, 2)
		c.stop(0)
		c.put("t", "k", "lost", 0)
		c.mustHave(c.now(), "t", append(values, "lost")...)
		c.stop(1)
		c.start(0)
		c.put("t", "k", "other", 0)
		point = c.now()
		c.mustHave(point, "t", append(values, "other")...)
		if e := c.entryIn(point, "t"); e.Manifest != first.Manifest {
			t.Fatalf("the unclean leader has %+v after %+v", e, first)
		}

		// The same with segments.
		c.start(1)
		c.settled("t", 1, 2)
		c.stop(1)
		c.putMany("t", nil, 3, 500<<10)
		c.now()
		c.stop(0)
		c.start(1)
		c.mustHave(c.now(), "t", append(values, "other")...)
	})
}

func TestPointsWaitOnlyForTheLeadersOfCoveredTopics(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{2})
		c.createOn("out", []int32{2}, "backup.enable", "false")
		c.put("out", "k", "v", 0)
		c.put("t", "k", "v", 0)
		covering := c.now()
		c.stop(1)
		_, err := c.tryNow(15 * time.Second)
		c.mustSay(fmt.Sprint(err), "t-0 has no leader")
		c.mustSay(c.status().Problem, "t-0 has no leader")

		altered, err := kadm.NewClient(c.client(0)).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "backup.enable", Value: new("false")}}, "t")
		c.must(errors.Join(err, altered[0].Err))
		point := c.now()
		for _, topic := range []string{"t", "out"} {
			if e := c.entryIn(point, topic); e.Start != 1 || e.End != 1 || e.Tail != nil || c.topicIn(point, topic).Omitted != bucket.OptedOut {
				t.Errorf("the omitted topic %s is %+v", topic, c.topicIn(point, topic))
			}
		}
		img := c.running().metadata.Image()
		if entry, _ := img.BackupTopic(c.topicIn(point, "t").ID); entry.Last != covering.Number {
			t.Errorf("after point %d the metadata has %+v", covering.Number, entry)
		}
		if _, listed := img.BackupTopic(c.topicIn(point, "out").ID); listed {
			t.Error("the metadata lists a topic that was never backed up")
		}
		if status := c.status(); status.Problem != "" || len(status.Omitted) != 2 {
			t.Errorf("the status is %+v", status)
		}
	})
}

var quicklyCompacted = []string{"cleanup.policy", "compact", "segment.ms", "1", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "1000"}

// tableIn returns the last value of each key of topic t, without padding.
func (c *pointsCluster) tableIn(point *bucket.Point) map[string]string {
	table := map[string]string{}
	for _, r := range c.recordsIn(point, "t") {
		table[string(r.Key)] = strings.TrimRight(string(r.Value), " ")
		if r.Value == nil {
			delete(table, string(r.Key))
		}
	}
	return table
}

// compact makes the cleaner of node 2 pass over all that topic t has, and purge its tombstones.
func (c *pointsCluster) compact() {
	for range 4 {
		time.Sleep(time.Second)
		c.put("t", "filler", "x", 0)
	}
}

func TestPointsKeepDeletionsOfCompactedTopics(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{2}, quicklyCompacted...)
		c.put("t", "large", "kept", 100<<10) // so that the copy does not begin again for its size
		c.put("t", "gone", "v", 0)
		c.now()
		c.put("t", "gone", "", 0)
		c.compact()
		if c.logOf(1, "t").Changes().Purges == 0 {
			t.Fatal("the tombstone is still in the log")
		}
		if table := c.tableIn(c.now()); len(table) != 2 || table["large"] != "kept" {
			t.Fatalf("the point has %v", table)
		}

		c.putMany("t", nil, 6, 300<<10)
		large := c.entryIn(c.now(), "t")
		c.compact()
		point := c.now()
		if e := c.entryIn(point, "t"); e.Bytes > large.Bytes/2 || c.tableIn(point)["k"] != "5" {
			t.Fatalf("after compaction the copy has %d of %d bytes, and %v", e.Bytes, large.Bytes, c.tableIn(point))
		}
	})
}

// Between the cut and the upload of the tail, a record is replaced and compacted away.
func TestPointsAreVoidIfCompactionPassesTheCut(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.addSettings("log.cleaner.backoff.ms", "10")
		c.start(0, 1, 2)
		c.createOn("t", []int32{2}, quicklyCompacted...)
		c.now()
		c.put("t", "k", "old", 0)
		virtual.SetDelay(50 * time.Millisecond)
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			p, _ := c.nodes[1].brokerRole.table.ByName([]byte("t"), 0)
			for began := time.Now(); time.Since(began) < 10*time.Second; time.Sleep(time.Millisecond) {
				before := time.Now()
				if p.PassGate(); time.Since(before) > 0 {
					break
				}
			}
			for _, key := range []string{"k", "filler"} {
				time.Sleep(2 * time.Millisecond)
				if err := c.appendOn(1, "t", key, []byte("new")); err != nil {
					t.Error(err)
				}
			}
		})
		if table := c.tableIn(c.now()); table["k"] != "new" {
			t.Fatalf("the point has %v", table)
		}
	})
}

func TestPointsKeepOpenTransactionsInTheTail(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{2})
		values := c.putMany("t", nil, 3, 500<<10)
		cl := c.producer("t", kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
		c.must(cl.BeginTransaction())
		c.send(cl, "open")
		values = append(values, "open")
		var point *bucket.Point
		for range 40 {
			values = c.putMany("t", values, 1, 30<<10)
			point = c.now()
		}
		c.mustHave(point, "t", values...)
		if e := c.entryIn(point, "t"); e.Tail[0].Base != 3 || len(e.Tail) > 32 || len(c.recordsIn(point, config.TransactionsTopic)) == 0 {
			t.Fatalf("with an open transaction the entry is %+v", e)
		}

		c.must(cl.EndTransaction(t.Context(), kgo.TryAbort))
		wait.Until(t, "the marker", func() bool { return c.logOf(1, "t").LastStableOffset() > 3 })
		point = c.now()
		b, key := c.reader().In(bucket.Backup), bucket.Partition{Topic: c.topicIn(point, "t").ID}
		m, err := b.Manifest(t.Context(), key, c.entryIn(point, "t").Manifest)
		c.must(err)
		s, err := b.SegmentAt(t.Context(), m, 3)
		c.must(err)
		index, err := b.Index(t.Context(), key, s)
		c.must(err)
		if len(index.AbortedIn(3, 4)) != 1 {
			t.Fatalf("the segment has the aborted transactions %v", index.Aborted)
		}
	})
}

func TestPointsShareTheObjectsOfTieredTopics(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{2, 3}, "remote.storage.enable", "true", "remote.copy.lag.ms", "3600000")
		var values []string
		step := func(records, size, pieces int) {
			t.Helper()
			values = c.putMany("t", values, records, size)
			point := c.now()
			c.mustHave(point, "t", values...)
			r, _ := c.running().metadata.Image().RemoteLog(c.topicIn(point, "t").ID, 0)
			if e := c.entryIn(point, "t"); e.Area != bucket.Tiered || len(e.Tail) != pieces || e.Manifest != bucket.ObjectID(r.Manifest) || e.Generation != r.Generation {
				t.Fatalf("the entry is %+v, and the remote log %+v", e, r)
			}
		}
		step(1, 10, 1)
		step(3, 500<<10, 0)
		step(1, 20<<10, 1)
		c.failPuts(bucket.SegmentSuffix, objstore.Fault{Err: objstore.ErrInjected})
		step(3, 500<<10, 2)
		c.store.SetHook(nil)
		time.Sleep(10 * time.Second)
		step(0, 0, 0)
		for _, o := range c.objects.Objects("backup/") {
			if strings.HasSuffix(o.Key, bucket.SegmentSuffix) {
				t.Errorf("a tiered topic was copied to %s", o.Key)
			}
		}
	})
}

func TestPointsSurviveAFaultyBucket(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{2})
		before := c.now()
		values := c.putMany("t", nil, 3, 500<<10)
		// There is no tail before the manifest is written, since each attempt adds the new records to the segments.
		for _, suffix := range []string{bucket.SegmentSuffix, ".manifest", ".json.gz", ".tail"} {
			c.failPuts(suffix, objstore.Fault{Err: objstore.ErrInjected})
			_, err := c.tryNow(clusterPatience)
			c.mustSay(fmt.Sprint(err), objstore.ErrInjected.Error())
			if status := c.status(); status.Latest.Number != before.Number || !strings.Contains(status.Problem, objstore.ErrInjected.Error()) {
				t.Fatalf("without %s objects the status is %+v", suffix, status)
			}
			if suffix != bucket.SegmentSuffix {
				values = c.putMany("t", values, 1, 10)
			}
		}
		var point *bucket.Point
		if got := c.requestsDuring(func() { point = c.now() }); countSuffix(got, bucket.SegmentSuffix) > 0 {
			t.Errorf("the work of failed attempts was repeated: %q", got)
		}
		c.mustHave(point, "t", values...)

		c.failPuts(".tail", objstore.Fault{Hang: true})
		values = c.putMany("t", values, 1, 10)
		_, err := c.tryNow(5 * time.Second)
		c.mustSay(fmt.Sprint(err), "uploads of brokers [2]")
		if c.status().PendingBytes == 0 {
			t.Error("no bytes are pending")
		}
		c.store.SetHook(nil)
		c.mustHave(c.now(), "t", values...)

		for _, o := range c.objects.Objects("backup/topics/") {
			c.objects.Remove(o.Key)
		}
		c.nodes[1].brokerRole.backup.Invalidate(bucket.Partition{Topic: c.topicIn(point, "t").ID})
		c.mustHave(c.now(), "t", values...)
	})
}

func TestPointsNeverHaveSecretsInTheClear(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		const topic, secret = "connect-configs", "password=swordfish"
		restartWith := func(fill string, nodes ...int) {
			key, err := objstore.NewKey([]byte(strings.Repeat(fill, objstore.KeyBytesMin)))
			c.must(err)
			for _, i := range nodes {
				c.stop(i)
				c.keys[i] = key
				c.start(i)
			}
		}
		c.start(0, 1, 2)
		c.createOn(topic, []int32{2}, "cleanup.policy", "compact")
		for range 3 {
			c.put(topic, "k", secret, 500<<10)
		}
		if point := c.now(); c.topicIn(point, topic).Omitted != bucket.NoKey || point.Secrets != nil {
			t.Fatalf("without a key the point is %+v", point)
		}
		if got := c.status().Omitted; !slices.Equal(got, []backupapi.Omitted{{Topic: topic, Reason: "no-key"}}) {
			t.Fatalf("the status omits %v", got)
		}

		restartWith("a", 0, 2)
		_, err := c.tryNow(clusterPatience)
		c.mustSay(fmt.Sprint(err), "broker 2: backup.key.file has no key, but on broker 1")
		restartWith("a", 1)
		c.now()
		c.put(topic, "k", secret, 0)
		c.mustHave(c.now(), topic, secret, secret, secret, secret)
		restartWith("b", 0, 1, 2)
		c.mustHave(c.now(), topic, secret, secret, secret, secret)
		for _, o := range c.objects.Objects("") {
			if bytes.Contains(c.objects.Content(o.Key), []byte(secret)) {
				t.Errorf("%s has the secret", o.Key)
			}
		}

		configs := map[string]*string{"remote.storage.enable": new("true"), "backup.encrypt": new("true")}
		if _, err := kadm.NewClient(c.client(0)).CreateTopic(t.Context(), 1, 1, configs, "both"); !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("creating a tiered topic with secrets: %v", err)
		}
	})
}

func TestPointsOnDemandBeginAfterTheCall(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		c.createOn("t", []int32{2})
		first := c.now()
		c.failPuts(".json.gz", objstore.Fault{Delay: time.Second})
		var calls sync.WaitGroup
		defer calls.Wait()
		call := func(node int, want int64) {
			calls.Go(func() {
				if point, err := c.nodes[node].brokerRole.backup.Now(t.Context()); err != nil || point.Number != want {
					t.Errorf("node %d got %+v and %v, want point %d", node+1, point, err, want)
				}
			})
		}
		call(0, first.Number+1)
		time.Sleep(500 * time.Millisecond)
		c.put("t", "k", "late", 0)
		for node := range c.nodes {
			call(node, first.Number+2)
		}
		c.mustHave(c.now(), "t", "late")
	})
}

func TestPointsAreTakenEachInterval(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.addSettings("backup.interval.ms", "2000")
		c.start(0, 1, 2)
		first := c.now()
		time.Sleep(11 * time.Second)
		if status := c.status(); status.Latest.Number != first.Number+5 || status.Oldest.Number != 1 || status.Overdue {
			t.Fatalf("after point %d the status is %+v, with %+v", first.Number, status, status.Latest)
		}

		c.stop(1)
		c.Nodes[1].Settings = inproc.Settings("backup.enable", "false")
		c.start(1)
		time.Sleep(65 * time.Second)
		status := c.status()
		c.mustSay(status.Problem, "broker 2: backup.enable is not set")
		if !status.Overdue {
			t.Errorf("the status is %+v", status)
		}
	})
}

func TestPointsCannotBeSteeredByClients(t *testing.T) {
	withPoints(t, func(t *testing.T, c *pointsCluster) {
		c.start(0, 1, 2)
		req := kmsg.NewPtrAlterReplicaLogDirsRequest()
		req.UnknownTags.Set(10_191, []byte(`{"op":"now","from":2}`))
		ctx, cancel := context.WithTimeout(t.Context(), clusterPatience)
		defer cancel()
		resp, err := c.client(0).SeedBrokers()[0].Request(ctx, req)
		c.must(err)
		if resp.(*kmsg.AlterReplicaLogDirsResponse).UnknownTags.Len() > 0 {
			t.Error("a client's request was answered")
		}
	})
}
