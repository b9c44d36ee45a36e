package restore

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

func TestOpenTransactionsEndAsTheirCoordinatorDecided(t *testing.T) {
	w := newWorld(t)
	// Producer 1 has its marker in a but not in b. Producer 4 began in the manifest, and aborted in the tail.
	a := w.topic("a", bucket.Tiered, plain("first").txn(4, "aborted early").upload().txn(4, "aborted late").end(4, false).txn(1, "debit").end(1, true).txn(2, "undecided"))
	b := w.topic("b", bucket.Backup, plain().txn(3, "unknown").txn(1, "credit").txn(2, "undecided").txn(-1, "last"))
	offsets := plain().commit(-1, "g", a, 1).upload().commit(1, "g", a, 5).commit(2, "g", a, 7).commit(2, "h", a, 7)
	states := plain().state(1, kmsg.TransactionStateOngoing, "a").upload().
		state(1, kmsg.TransactionStatePrepareCommit, "a", "b", config.OffsetsTopic).state(2, kmsg.TransactionStateOngoing, "a", "b", config.OffsetsTopic)
	w.point(nil, w.topic(config.OffsetsTopic, bucket.Backup, offsets), w.topic(config.TransactionsTopic, bucket.Backup, states), a, b)

	r := w.restore(w.cluster(newURL, Options{}))
	r.mustHave("a", "first", "debit")
	r.mustHave("b", "credit", "last")
	_, keys, values := r.read(config.OffsetsTopic, 0)
	if len(keys) != 1 || len(r.Topics) != 3 {
		t.Fatalf("got the positions %q and %d topics", keys, len(r.Topics))
	}
	if at, _ := group.DecodePosition([]byte(keys[0]), []byte(values[0])); at.Group != "g" || at.Offset != 5 {
		t.Errorf("got %+v, want group g at offset 5", at)
	}
}

func TestLinkedTopicComesBackAsAfterAFailover(t *testing.T) {
	w := newWorld(t)
	// The source's producer 1 is not the one that this cluster's coordinator knows.
	linked := w.topic("a", bucket.Backup, plain().txn(2, "uploaded").upload().txn(1, "open"))
	linked.Link = "move"
	linked.Partitions[0].ForeignProducers = true
	w.point(nil, w.topic(config.TransactionsTopic, bucket.Backup, plain().state(1, kmsg.TransactionStatePrepareCommit, "a")), linked)

	r := w.restore(w.cluster(newURL, Options{}))
	if p := r.mustHave("a", "uploaded"); p.producers.Len() > 0 {
		t.Errorf("the log still knows %d producers of the source", p.producers.Len())
	}
	mustSay(t, r.Report.Notes, "were linked")
}

func TestUnknownOutcomeIsRefused(t *testing.T) {
	w := newWorld(t)
	states := w.topic(config.TransactionsTopic, bucket.Backup, plain().state(1, kmsg.TransactionStatePrepareCommit, "a"))
	w.damage(w.keyOf("backup/", ".tail", 0))
	w.point(nil, states, w.topic("a", bucket.Backup, plain("x")))
	w.restore(w.cluster(newURL, Options{})).mustHave("a", "x") // nothing is open

	w.point(nil, states, w.topic("a", bucket.Backup, plain().txn(1, "x")))
	_, err := w.cluster(newURL, Options{Replace: true}).Restore(t.Context())
	mustSay(t, err, "partition a-0 has an open transaction", "__transaction_state-0", "--at 1970-01-01T00:01:00.000Z")

	// The segment has it as committed, and the coordinator knows nothing of it.
	w.point(nil, w.topic("a", bucket.Backup, plain().txn(1, "x").upload()))
	_, err = w.cluster(newURL, Options{Replace: true}).Restore(t.Context())
	mustSay(t, err, "disagree")
}

func TestDamagedTopicCanBeExcluded(t *testing.T) {
	w := newWorld(t)
	damaged := w.topic("damaged", bucket.Backup, plain("x"))
	w.damage(w.keyOf("backup/", ".tail", 0))
	w.point(nil, w.topic("a", bucket.Backup, plain("y")), damaged)
	_, err := w.cluster(newURL, Options{}).Restore(t.Context())
	mustSay(t, err, "damaged-0", "--exclude TOPIC")
	_, err = w.cluster(newURL, Options{Exclude: []string{"damagd"}}).Restore(t.Context())
	mustSay(t, err, "--exclude damagd", "no such topic")

	r := w.restore(w.cluster(newURL, Options{Exclude: []string{"damaged"}}))
	r.mustHave("a", "y")
	if got := r.find("damaged"); got.ID == damaged.ID || got.Partitions[0].Log.Start != 1 || got.Partitions[0].Log.End != 1 {
		t.Errorf("got %+v", got)
	}
	_, err = w.cluster(newURL, Options{}).Restore(t.Context())
	mustSay(t, err, "--exclude=damaged", "--replace")
}

func TestManifestAndTailNeedNotBeginAtStart(t *testing.T) {
	w := newWorld(t)
	trimmed := plain("0", "1", "2").upload().txn(-1, "3")
	trimmed.start = 1
	passed := plain("0").upload().txn(-1, "1").txn(-1, "2").txn(-1, "3")
	passed.start = 3
	gap := w.topic("gap", bucket.Backup, passed)
	gap.Partitions[0].Tail = gap.Partitions[0].Tail[1:]
	overlap := w.topic("overlap", bucket.Tiered, plain("0", "1", "2"))
	overlap.Partitions[0].Manifest = w.putManifest(overlap, bucket.Tiered, bucket.Partition{Topic: overlap.ID}, plain("0", "1").upload())
	w.point(nil, w.topic("trimmed", bucket.Backup, trimmed), w.topic("passed", bucket.Backup, passed), gap, overlap)

	r := w.restore(w.cluster(newURL, Options{}))
	if p := r.mustHave("trimmed", "1", "2", "3"); p.compaction.Cleaned != 0 || p.epochs[0].Start != 1 {
		t.Errorf("a copy has %+v and the epochs %v", p.compaction, p.epochs)
	}
	r.mustHave("passed", "3")
	r.mustHave("gap", "3")
	if p := r.mustHave("overlap", "0", "1", "2"); p.compaction.Cleaned != 1 {
		t.Errorf("a tiered log has %+v", p.compaction)
	}

	gap.Partitions[0].Start = 1
	w.point(nil, gap)
	_, err := w.cluster(newURL, Options{Replace: true}).Restore(t.Context())
	mustSay(t, err, "its manifest ends at 1 and its tail begins at 2")
}

func TestEpochsAndProducerIDsPassTheNewestPoint(t *testing.T) {
	w := newWorld(t)
	a := w.topic("a", bucket.Backup, plain("x").txn(1, "open"))
	w.point(nil, a)
	a.Partitions[0].LeaderEpoch = 500_000
	w.point([]metadata.Record{&metadata.ProducerIdsRecord{BrokerID: ids.NoNode, BrokerEpoch: -1, NextProducerID: 5e9}}, a)

	r := w.restore(w.cluster(newURL, Options{At: pointTime(1)}))
	p := r.mustHave("a", "x")
	restored := r.find("a").Partitions[0]
	if marker := p.epochs[1]; marker.Start != 2 || marker.Epoch <= 500_000 || restored.LeaderEpoch <= marker.Epoch || r.img.NextProducerID() <= 5e9 {
		t.Errorf("got the epochs %v and %d, and producer id %d", p.epochs, restored.LeaderEpoch, r.img.NextProducerID())
	}
}

func TestSecretsStayEncrypted(t *testing.T) {
	w := newWorld(t)
	const password = "correct horse"
	user := &metadata.ScramRecord{User: "alice-the-user", Mechanism: 1, Credential: &metadata.ScramCredential{Salt: []byte("salt"), Iterations: 4096}}
	vault := w.topic("vault", bucket.Secrets, plain(password).upload().txn(-1, strings.Repeat(password, smallBytes/10)))
	w.point([]metadata.Record{user}, vault)

	r := w.restore(w.cluster(newURL, Options{}))
	if _, _, values := r.read("vault", 0); len(values) != 2 || !r.Report.Topics[0].Downloads {
		t.Errorf("got %d records and %+v", len(values), r.Report.Topics)
	}
	if _, listed := r.img.BackupTopic(vault.ID); !listed || r.img.ScramCredentials(user.User) == nil {
		t.Error("the metadata lacks the topic or the user")
	}
	for key, content := range contents(w.new) {
		if strings.Contains(content, password) {
			t.Errorf("%s has a secret", key)
		}
	}
	if w.image(readEntries(w, r.Entries)).HadScramUsers() {
		t.Error("the plan has users")
	}

	r = w.restore(w.cluster(newURL, Options{WithoutSecrets: true, Replace: true}))
	if log := r.find("vault").Partitions[0].Log; log.Start != 2 || log.End != 2 || r.img.HadScramUsers() || len(w.new.Objects("secrets/")) > 0 {
		t.Errorf("without secrets, got %+v and the objects %v", log, w.new.Objects(""))
	}
}

func readEntries(w *world, entries [][]byte) (all []metadata.Record) {
	for _, entry := range entries {
		records, err := metadata.ReadEnvelope(entry)
		w.must(err)
		all = append(all, records...)
	}
	return all
}

func TestLargeTopicsBecomeTiered(t *testing.T) {
	w := newWorld(t)
	large := strings.Repeat("x", smallBytes)
	refused := w.topic("refused", bucket.Backup, plain(large))
	refused.Configs = map[string]string{"cleanup.policy": "compact", "remote.log.copy.disable": "true"}
	w.point(nil, w.topic("large", bucket.Backup, plain(large)), refused, w.topic("small", bucket.Backup, plain("x")), w.topic("tiered", bucket.Tiered, plain("x")))
	tiered := func(r result) (names []string) {
		for _, t := range r.Topics {
			if t.Configs[tieredConfig] == "true" {
				names = append(names, t.Name)
			}
		}
		return names
	}
	r := w.restore(w.cluster(newURL, Options{}))
	if got := tiered(r); !slices.Equal(got, []string{"large", "tiered"}) || r.find("large").Configs["local.retention.ms"] != "-2" {
		t.Errorf("%v are tiered, and large has %v", got, r.find("large").Configs)
	}
	mustSay(t, r.Report.Notes, "keep their retention on disk: large.", "Topic refused is downloaded")
	if got := tiered(w.restore(w.cluster(newURL, Options{Download: true, Replace: true}))); !slices.Equal(got, []string{"tiered"}) {
		t.Errorf("with Download, %v are tiered", got)
	}
}

func TestOmittedTopics(t *testing.T) {
	w := newWorld(t)
	omit := func(topic bucket.PointTopic) bucket.PointTopic {
		topic.Omitted = bucket.OptedOut
		topic.Partitions = []bucket.PointPartition{{Start: 1, End: 1}}
		return topic
	}
	uploaded := plain("0").txn(1, "committed").txn(2, "aborted").upload().end(1, true).end(2, false)
	erased := w.topic("erased", bucket.Backup, plain("x"))
	w.must(w.source.MarkPurged(t.Context(), erased.ID))
	w.point(nil, erased, omit(w.topic("local", bucket.Backup, plain("x"))), omit(w.topic("tiered", bucket.Tiered, uploaded, plain("added").upload())))

	r := w.restore(w.cluster(oldURL, Options{}))
	r.mustHave("tiered", "0", "committed")
	if _, _, values := r.read("tiered", 1); !slices.Equal(values, []string{"added"}) {
		t.Errorf("the partition that was added has %q", values)
	}
	for _, name := range []string{"erased", "local"} {
		if log := r.find(name).Partitions[0].Log; log.Start != 1 || log.End != 1 {
			t.Errorf("%s has %+v", name, log)
		}
	}
	if listed, _ := r.img.BackupTopic(erased.ID); !listed.Purge || r.find("erased").ID == erased.ID {
		t.Errorf("the purged topic keeps its id, or is listed as %+v", listed)
	}
	mustSay(t, r.Report.Notes, "other topics: tiered.", "come back empty: local.", "purged later, and come back empty: erased.")
}

func TestRequestsDoNotGrowWithPiecesOrSegments(t *testing.T) {
	w := newWorld(t)
	const partitions, pieces = 50, 4
	var logs []*testLog
	for range partitions {
		logs = append(logs, plain("0", "1", "2", "3").upload().txn(-1, "4").txn(-1, "5").txn(-1, "6").txn(-1, "7"))
	}
	w.point(nil, w.topic("a", bucket.Backup, logs...))
	var requests atomic.Int64
	counted := objstore.NewFaulty(w.old)
	counted.SetHook(func(objstore.Op, string) objstore.Fault {
		requests.Add(1)
		return objstore.Fault{}
	})
	c := w.cluster(newURL, Options{})
	c.Source = w.open(counted, w.key)
	w.restore(c).mustHave("a", "0", "1", "2", "3", "4", "5", "6", "7")
	// A manifest for each partition, the tail objects, the point, and the listings.
	if got, want := requests.Load(), int64(partitions+pieces+1+4); got != want {
		t.Errorf("the restore made %d requests to the source, want %d", got, want)
	}
}

func TestTailThatIsLargerThanMemoryAllows(t *testing.T) {
	w := newWorld(t)
	large := strings.Repeat("x", segmentBytes*3/4)
	w.point(nil, w.topic("a", bucket.Backup, plain().txn(1, large).txn(-1, large).txn(1, large).txn(-1, "last")))
	p, _, values := w.restore(w.cluster(newURL, Options{})).read("a", 0)
	if len(p.segments) != 3 || !slices.Equal(values, []string{large, "last"}) {
		t.Errorf("got %d segments with %d committed records", len(p.segments), len(values))
	}
}

func TestVerifyReportsEveryProblem(t *testing.T) {
	w := newWorld(t)
	segments := w.topic("segments", bucket.Tiered, plain("0", "1", "2").upload())
	tails := w.topic("tails", bucket.Secrets, plain("0"), plain("1"))
	epochs := w.topic("epochs", bucket.Backup, plain("0"))
	offsets := plain().commit(-1, "fine", epochs, 1)
	point := w.point(nil, w.topic(config.OffsetsTopic, bucket.Backup, offsets), epochs, segments, tails)
	before := contents(w.old)
	found, err := Verify(t.Context(), w.source, point, nil)
	if err != nil || len(found.Problems) > 0 || found.Partitions != 5 || found.Bytes == 0 || !maps.Equal(contents(w.old), before) {
		t.Fatalf("got %+v, %v", found, err)
	}

	point.Topics[0] = w.topic(config.OffsetsTopic, bucket.Backup, offsets.commit(-1, "ahead", epochs, 2))
	epochs.Partitions[0].LastEpoch = 1
	w.damage(w.keyOf("topics/", ".segment", 0))
	w.old.Remove(w.keyOf("topics/", ".segment", 2))
	w.damage(w.keyOf("secrets/", ".tail", 0))
	point.Secrets[0] ^= 1
	found, err = Verify(t.Context(), w.open(w.old, w.key), point, nil)
	w.must(err)
	want := []string{`group "ahead" has committed offset 2`, "epochs-0: its batches reach leader epoch 3", "segments-0: offsets 0 to 0", "segments-0: offsets 2 to 2",
		"tails-0", "tails-1", "the secrets of"}
	mustSay(t, found.Problems, want...)
	if len(found.Problems) != len(want) {
		t.Errorf("got %q", found.Problems)
	}

	found, err = Verify(t.Context(), w.open(w.old, nil), point, nil)
	w.must(err)
	mustSay(t, found.Notes, "not checked")
}
