//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// bucketData is what the rounds have put into the bucket.
type bucketData struct {
	history []string          // the committed values of the topic "tiered"
	latest  map[string]string // the value of each key of the topic "tiered-keys"

	point          time.Time // of the last round
	historyAtPoint []string
}

// tieredRound writes transactions to a tiered topic, and keys to one that is also compacted. It does
// not read what it has written, so the next round finds that in no broker's read cache.
func (b *bucketData) tieredRound(r *round) {
	if r.number == 0 {
		tiered := []string{"remote.storage.enable", "true", "segment.ms", "1", "local.retention.ms", "1"}
		r.createTopic("tiered", 1, append(tiered, "retention.ms", "-1")...)
		r.createTopic("tiered-keys", 1, append(tiered, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")...)
		b.latest = map[string]string{}
	} else {
		r.awaitValues("tiered", b.history)
		r.awaitLatest("tiered-keys", b.latest)
		must(r.t, run(".", r.version.moldau, "debug", "bucket", "verify", "tiered", "--url", r.bucketURL()))
	}
	b.history = append(b.history, r.writeTransactions("tiered", named("tiered", r.number))...)
	for i, key := range []string{"overwritten", named("kept", r.number), "overwritten"} {
		b.latest[key] = fmt.Sprintf("value %d of round %d", i, r.number)
		r.produce([]*kgo.Record{{Topic: "tiered-keys", Key: []byte(key), Value: []byte(b.latest[key])}})
	}
	r.awaitUploaded("tiered")
	r.awaitUploaded("tiered-keys")
}

// awaitUploaded waits until all records of a topic's only partition have left the leader's disk.
func (c *cluster) awaitUploaded(topic string) {
	c.t.Helper()
	var end int64
	c.awaitAdmin("the end of "+topic+" is known", func(ctx context.Context, admin *kadm.Client) error {
		ends, err := admin.ListEndOffsets(ctx, topic)
		end = ends[topic][0].Offset
		return errors.Join(err, ends.Error())
	})
	c.awaitOnlyInBucket(topic, end)
}

// backupRound restores the point of the round before, and takes the next. It runs after the other
// parts, and expects their data in a point.
func (b *bucketData) backupRound(r *round) {
	if r.number > 0 {
		b.checkPoint(r)
	}
	var point struct{ Time time.Time }
	// No point is taken while a broker is slow to answer.
	r.await("a restore point is taken", func(ctx context.Context) error { return r.ask(ctx, &point, "backup", "now") })
	b.point = point.Time
	b.historyAtPoint = slices.Clone(b.history)
}

func (b *bucketData) checkPoint(r *round) {
	at := b.point.Format(time.RFC3339Nano)
	r.mustRun(r.version.moldau, "backup", "verify", "--at", at)

	// The transaction that was open at the point is aborted.
	transactions := slices.DeleteFunc(upTo(r.number-1, "committed", "open", "after"), func(value string) bool {
		return value == named("open", r.number-1)
	})
	restored := named("restored", r.number)
	r.mustRun(r.version.moldau, "topic", "restore", "transactions", "--at", at, "--as", restored, "--yes")
	r.awaitRestored(restored, transactions)

	drill := r.restoreCluster(at)
	drill.awaitRestored("transactions", transactions)
	drill.awaitRestored("tiered", b.historyAtPoint)
	drill.awaitCommit("connect-file", "lines", int64(r.number))
	drill.awaitRights(upTo(r.number-1, "user"))
	drill.produce([]*kgo.Record{lastRecord("connect-configs")})
	drill.await("the encrypted topic has the connectors", func(ctx context.Context) error {
		records, err := drill.readCommitted(ctx, "connect-configs")
		if err == nil && !slices.ContainsFunc(records, func(r *kgo.Record) bool { return string(r.Key) == "connector-source" }) {
			err = fmt.Errorf("none of its %d records is the source's config", len(records))
		}
		return err
	})
}

// lastRecord tells a reader where a restored topic ends, whose last offset may have no record.
func lastRecord(topic string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte("last"), Value: []byte("after the restore")}
}

func (c *cluster) awaitRestored(topic string, want []string) {
	c.t.Helper()
	last := lastRecord(topic)
	c.produce([]*kgo.Record{last})
	c.awaitValues(topic, append(slices.Clone(want), string(last.Value)))
}

// restoreCluster starts a single node, with a bucket of its own, from a point of the round's cluster.
func (r *round) restoreCluster(at string) *cluster {
	drill := newCluster(r.t, 1)
	drill.configurePlatform(r.version.moldau)
	drill.addBucket()
	drill.override("backup.enable=true", "backup.key.file="+r.path("backup.key"))
	restore := []string{"restore", "--from", r.bucketURL(), "--at", at, "--yes"}
	must(r.t, run(".", r.version.moldau, append(restore, drill.Node(1).Args[1:]...)...))

	// The node is not healthy until its configs are confirmed.
	drill.Node(1).Moldau = r.version.moldau
	must(r.t, drill.StartAll(r.ctx))
	return drill
}
