package restore

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	oldURL    = "s3://backups/old"
	newURL    = "s3://backups/new"
	testEpoch = 3
)

// A world is a bucket with restore points that a test builds, and an empty one beside it.
type world struct {
	t        *testing.T
	key      *objstore.Key
	old, new *objstore.Memory
	source   *bucket.Bucket
	points   int64
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, key: newKey(t, "a"), old: objstore.NewMemory(), new: objstore.NewMemory()}
	w.source = w.open(w.old, w.key)
	return w
}

func newKey(t *testing.T, letter string) *objstore.Key {
	key, err := objstore.NewKey([]byte(strings.Repeat(letter, objstore.KeyBytesMin)))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func (w *world) must(errs ...error) {
	w.t.Helper()
	if err := errors.Join(errs...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) open(store objstore.Store, key *objstore.Key) *bucket.Bucket {
	return bucket.NewWithOptions(store, bucket.Options{Key: key, Open: func(url string) (objstore.Store, error) {
		if url != oldURL {
			return nil, errors.New("no bucket " + url)
		}
		return w.old, nil
	}})
}

// A testLog is a partition. Its first uploaded batches form a segment each, and the others a piece each.
type testLog struct {
	batches  []record.Batch
	uploaded int
	start    ids.Offset
}

func (l *testLog) append(b record.Batch) *testLog {
	b.SetBaseOffset(ids.Offset(len(l.batches)))
	b.SetLeaderEpoch(testEpoch)
	l.batches = append(l.batches, b)
	return l
}

// put appends a record, which is transactional unless id is negative.
func (l *testLog) put(id ids.ProducerID, key, value []byte) *testLog {
	b := record.NewBuilder()
	if id >= 0 {
		b.ProducerID = id
		b.ProducerEpoch = 0
		b.BaseSequence = int32(len(l.batches))
		b.Transactional = true
	}
	return l.append(b.Append(time.Now().UnixMilli(), key, value).MustBuild())
}

func (l *testLog) txn(id ids.ProducerID, value string) *testLog { return l.put(id, nil, []byte(value)) }

func (l *testLog) end(id ids.ProducerID, commit bool) *testLog {
	return l.append(record.EndTxnMarker{ProducerID: id, Commit: commit}.Build(time.Now().UnixMilli()))
}

func (l *testLog) upload() *testLog {
	l.uploaded = len(l.batches)
	return l
}

func plain(values ...string) *testLog {
	l := new(testLog)
	for _, value := range values {
		l.txn(-1, value)
	}
	return l
}

// state appends a record of __transaction_state, which lists partition 0 of the topics.
func (l *testLog) state(id ids.ProducerID, state kmsg.TransactionState, topics ...string) *testLog {
	key := kmsg.TxnMetadataKey{TransactionalID: string(rune('a' + id))}
	value := kmsg.NewTxnMetadataValue()
	value.ProducerID = int64(id)
	value.State = state
	value.TimeoutMillis = 60_000
	for _, topic := range topics {
		value.Topics = append(value.Topics, kmsg.TxnMetadataValueTopic{Topic: topic, Partitions: []int32{0}})
	}
	return l.put(-1, key.AppendTo(nil), value.AppendTo(nil))
}

// commit appends a group's position in partition 0 of a topic.
func (l *testLog) commit(id ids.ProducerID, group string, t bucket.PointTopic, offset int64) *testLog {
	key := kmsg.OffsetCommitKey{Version: 1, Group: group, Topic: t.Name}
	value := kmsg.OffsetCommitValue{Version: 4, Offset: offset, LeaderEpoch: testEpoch, TopicID: t.ID}
	return l.put(id, key.AppendTo(nil), value.AppendTo(nil))
}

// topic writes the objects of a topic. Each tail object has a piece of every partition with that offset.
func (w *world) topic(name string, area bucket.Area, logs ...*testLog) bucket.PointTopic {
	t := bucket.PointTopic{ID: ids.NewUUID(), Name: name, Replicas: 3}
	if area == bucket.Tiered {
		t.Configs = map[string]string{tieredConfig: "true"}
	}
	longest := 0
	for i, l := range logs {
		p := bucket.PointPartition{Start: l.start, End: ids.Offset(len(l.batches)), LeaderEpoch: testEpoch, LastEpoch: testEpoch, Area: area}
		if l.uploaded > 0 {
			p.Manifest = w.putManifest(t, area, bucket.Partition{Topic: t.ID, Number: int32(i)}, l)
		}
		t.Partitions = append(t.Partitions, p)
		longest = max(longest, len(l.batches))
	}
	for offset := range longest {
		var content []byte
		pieces := map[int]bucket.Piece{}
		for i, l := range logs {
			if offset >= l.uploaded && offset < len(l.batches) {
				b := l.batches[offset]
				pieces[i] = bucket.Piece{Base: b.BaseOffset(), End: b.NextOffset(), Position: int64(len(content)), Bytes: int64(len(b)), CRC: checksum.Of(b)}
				content = append(content, b...)
			}
		}
		section := io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content)))
		id, err := w.source.In(t.Partitions[0].TailArea()).PutTail(w.t.Context(), t.ID, 1, section, checksum.Of(content))
		w.must(err)
		for i, piece := range pieces {
			piece.Object = id
			t.Partitions[i].Tail = append(t.Partitions[i].Tail, piece)
		}
	}
	return t
}

func (w *world) putManifest(t bucket.PointTopic, area bucket.Area, key bucket.Partition, l *testLog) bucket.ObjectID {
	ctx := w.t.Context()
	var producers producer.State
	var aborted []segment.AbortedTxn
	var snapshot []byte
	for i, b := range l.batches {
		if ended := producers.Update(b, b.BaseOffset()); ended != nil && ended.Aborted {
			aborted = append(aborted, ended.Txn)
		}
		if i == l.uploaded-1 {
			snapshot = producers.Snapshot(b.NextOffset()).Content
		}
	}
	e := w.source.In(area).Edit(bucket.EmptyManifest(key, 0), 7)
	for _, b := range l.batches[:l.uploaded] {
		built := bucket.NewBuilder(b.BaseOffset())
		w.must(built.Add(b))
		s, err := e.PutSegment(ctx, built, bytes.NewReader(b), aborted, 1)
		w.must(err, e.Append(s, []epoch.Entry{{Epoch: testEpoch}}, snapshot))
	}
	e.Manifest().Cleaned = 1
	m, err := e.Write(ctx)
	w.must(err)
	if area == bucket.Tiered {
		w.must(w.source.PutCommit(ctx, bucket.Commit{Partition: key, Topic: t.Name, Generation: 7, Manifest: m.ID}))
	}
	return m.ID
}

func pointTime(number int64) time.Time { return time.UnixMilli(number * 60_000) }

// point writes the next restore point, whose metadata consists of the records.
func (w *world) point(records []metadata.Record, topics ...bucket.PointTopic) *bucket.Point {
	w.points++
	p := &bucket.Point{PointID: bucket.PointID{Number: w.points, TimeMs: pointTime(w.points).UnixMilli()}, ClusterID: "old", Topics: topics}
	var secrets []byte
	p.Metadata, secrets = w.image(records).Export(config.IsSecret)
	p.SetSecrets(w.key, secrets)
	w.must(w.source.PutPoint(w.t.Context(), p))
	return p
}

func (w *world) image(records []metadata.Record) *metadata.Image {
	d := metadata.NewDelta(nil)
	for _, rec := range records {
		w.must(d.Replay(rec))
	}
	return d.Apply(0, 0)
}

// cluster returns the restore of a single node with an empty disk, into the bucket at url.
func (w *world) cluster(url string, opts Options) *Cluster {
	cfg, err := config.New(inproc.Settings("node.id", "1", "log.dirs", "/data", "remote.storage.url", url, "backup.enable", "true"))
	w.must(err)
	cfg.Backup.Key = w.key
	opts.From = oldURL
	c := &Cluster{Options: opts, Config: cfg, FS: vfs.NewMem(), Source: w.open(w.old, w.key)}
	if c.Target = c.Source; url != oldURL {
		c.Target = w.open(w.new, w.key)
	}
	return c
}

// A result is what a restore has prepared.
type result struct {
	*world
	*plan
	target *bucket.Bucket
	img    *metadata.Image
}

func (w *world) restore(c *Cluster) result {
	w.t.Helper()
	_, err := c.Restore(w.t.Context())
	w.must(err)
	tenancy, err := c.readTenancy(w.t.Context())
	w.must(err)
	founding, err := ReadFounding(c.FS, "/data")
	w.must(err)
	if founding.ClusterID != tenancy.plan.ClusterID {
		w.t.Fatalf("the file is for cluster %s, and the plan for %s", founding.ClusterID, tenancy.plan.ClusterID)
	}
	return result{world: w, plan: tenancy.plan, target: c.Target, img: w.image(slices.Concat(founding.Entries...))}
}

func (r result) find(name string) controller.RestoredTopic {
	r.t.Helper()
	i := slices.IndexFunc(r.Topics, func(t controller.RestoredTopic) bool { return t.Name == name })
	if i < 0 {
		r.t.Fatalf("the plan lacks topic %s", name)
	}
	return r.Topics[i]
}

// read verifies a restored partition, which must have no open transaction, and returns its committed records.
func (r result) read(name string, number int) (p *part, keys, values []string) {
	r.t.Helper()
	ctx := r.t.Context()
	t := r.find(name)
	log := t.Partitions[number].Log
	listed := bucket.PointTopic{ID: t.ID, Name: name, Partitions: make([]bucket.PointPartition, number+1)}
	listed.Partitions[number] = bucket.PointPartition{Start: log.Start, End: log.End, Manifest: bucket.ObjectID(log.Manifest)}
	p = newTopic(r.target, listed).parts[number]
	r.must(p.scan(ctx))
	for _, s := range p.segments {
		r.must(r.target.Verify(ctx, p.key, s))
	}
	if open := p.openTxns(); len(open) > 0 {
		r.t.Errorf("%s has the open transactions %v", name, open)
	}
	r.must(p.readCommitted(ctx, func(key, value []byte) error {
		keys = append(keys, string(key))
		values = append(values, string(value))
		return nil
	}))
	return p, keys, values
}

func (r result) mustHave(name string, want ...string) *part {
	r.t.Helper()
	p, _, values := r.read(name, 0)
	if !slices.Equal(values, want) {
		r.t.Errorf("%s has %q, want %q", name, values, want)
	}
	return p
}

// contents returns every object of a store.
func contents(m *objstore.Memory) map[string]string {
	all := map[string]string{}
	for _, o := range m.Objects("") {
		all[o.Key] = string(m.Content(o.Key))
	}
	return all
}

// keyOf returns the nth key that has a prefix and a suffix.
func (w *world) keyOf(prefix, suffix string, n int) string {
	objects := slices.DeleteFunc(w.old.Objects(prefix), func(o objstore.Object) bool { return !strings.HasSuffix(o.Key, suffix) })
	return objects[n].Key
}

func (w *world) damage(key string) {
	content := slices.Clone(w.old.Content(key))
	content[len(content)/8] ^= 1
	w.old.Overwrite(key, content)
}

func mustSay(t *testing.T, got any, words ...string) {
	t.Helper()
	text, _ := got.(string)
	switch got := got.(type) {
	case error:
		text = got.Error()
	case []string:
		text = strings.Join(got, "\n")
	}
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("got %q, want it to have %q", text, word)
		}
	}
}
