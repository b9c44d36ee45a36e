package metadata

import (
	"errors"
	"maps"
	"reflect"
	"runtime"
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// wideTopic returns the records of a topic with id testID(1).
func wideTopic(partitions int32) []Record {
	recs := []Record{&TopicRecord{Name: "wide", TopicID: testID(1)}}
	for i := range partitions {
		recs = append(recs, onePartition(testID(1), i))
	}
	return recs
}

func commitOf(topic int, partition int32, generation int64) *RemoteLogRecord {
	return &RemoteLogRecord{
		Partition: RemotePartition{testID(topic), partition},
		Log:       RemoteLog{Generation: generation, Manifest: ManifestID{generation, 7}, End: ids.Offset(generation * 10)},
	}
}

func replayed(t *testing.T, base *Image, recs ...Record) *Delta {
	t.Helper()
	d := NewDelta(base)
	for _, rec := range recs {
		if err := d.Replay(rec); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

func TestServedEnd(t *testing.T) {
	for log, want := range map[RemoteLog]ids.Offset{
		{Start: 5, End: 20}:                                 20,
		{Start: 30, End: 20}:                                30,
		{Start: 5, End: 20, Detached: true}:                 5,
		{Start: 5, End: 20, Backfill: 21}:                   20,
		{Start: 5, End: 20, Backfill: 21, Compacted: true}:  5,
		{Start: 5, End: 21, Backfill: 21, Compacted: true}:  21,
		{Start: 30, End: 20, Backfill: 25, Compacted: true}: 30,
	} {
		if got := log.ServedEnd(); got != want {
			t.Errorf("%+v is served up to %d, want %d", log, got, want)
		}
	}
}

func TestChangedRemoteLogs(t *testing.T) {
	base := mustApply(t, nil, append(wideTopic(300), commitOf(1, 0, 1), commitOf(1, 1, 1))...)
	d := replayed(t, base, commitOf(1, 256, 1), commitOf(1, 1, 2))
	img := d.Apply(2, 1)
	want := []RemotePartition{{testID(1), 1}, {testID(1), 256}}
	through := throughSnapshot(t, base, img)
	for _, got := range [][]RemotePartition{d.ChangedRemoteLogs(), through.ChangedRemoteLogs()} {
		if !slices.Equal(got, want) {
			t.Errorf("changed %v, want %v", got, want)
		}
	}
	if changes := d.LocalChanges(1); !changes.Empty() || !d.OnlyRemoteLogs() {
		t.Errorf("commits changed %+v", changes)
	}
	for _, mixed := range []*Delta{through, NewDelta(base), replayed(t, base, commitOf(1, 1, 2), &FeatureLevelRecord{"f", 1})} {
		if mixed.OnlyRemoteLogs() {
			t.Errorf("a delta that changed %v passes for one of commits alone", mixed.ChangedRemoteLogs())
		}
	}
	if log, _ := base.RemoteLog(testID(1), 1); log.Generation != 1 {
		t.Errorf("the base image has changed to %+v", log)
	}
}

func TestDeletedRemoteTopicStaysUntilForgotten(t *testing.T) {
	local := []Record{&TopicRecord{Name: "local", TopicID: testID(2)}, onePartition(testID(2), 0)}
	base := mustApply(t, nil, slices.Concat(wideTopic(3), local)...)
	d := replayed(t, base, commitOf(1, 2, 1), &RemoveTopicRecord{testID(1)}, &RemoveTopicRecord{testID(2)},
		&RemoteOwnerRecord{RemoteOwner{Epoch: 3, ID: testID(8), Previous: testID(7), Claimed: 2}})
	if changed := d.ChangedRemoteLogs(); changed != nil {
		t.Errorf("the partitions %v of a deleted topic are listed as changed", changed)
	}
	img := throughSnapshot(t, base, d.Apply(2, 1)).next
	if got, want := maps.Collect(img.DeletedRemoteTopics()), (map[ids.TopicID]string{testID(1): "wide"}); !reflect.DeepEqual(got, want) {
		t.Errorf("deleted remote topics %v, want %v", got, want)
	}
	if owner := img.RemoteOwner(); owner != d.next.RemoteOwner() || owner.Epoch != 3 {
		t.Errorf("the snapshot has owner %+v", owner)
	}
	if err := NewDelta(img).Replay(&TopicRecord{Name: "wide", TopicID: testID(1)}); !errors.Is(err, ErrInconsistent) {
		t.Errorf("reusing the id of a topic whose objects are being deleted: %v", err)
	}
	img = mustApply(t, img, &DeletedRemoteTopicRecord{TopicID: testID(1), Forget: true})
	if left := slices.Collect(img.Records()); len(left) != 1 {
		t.Errorf("more than the owner is left: %+v", left)
	}
}

func TestOnlyAClaimHoldsRemoteLogs(t *testing.T) {
	isHeld := func(img *Image) bool {
		log, _ := img.RemoteLog(testID(1), 0)
		return log.Held
	}
	img := mustApply(t, nil, append(wideTopic(1), commitOf(1, 0, 1), &RemoteOwnerRecord{RemoteOwner{Epoch: 1, Claimed: 1}})...)
	if !isHeld(img) || !isHeld(throughSnapshot(t, new(Image), img).next) {
		t.Error("a claim has not held the log")
	}
	img = mustApply(t, img, commitOf(1, 0, 2), &RemoteOwnerRecord{RemoteOwner{Epoch: 2, Claimed: 1}})
	if isHeld(img) || isHeld(throughSnapshot(t, new(Image), img).next) {
		t.Error("a renewal or a snapshot has held the log")
	}
}

func TestRemoteRecordsThatDoNotFit(t *testing.T) {
	base := mustApply(t, nil, append(wideTopic(2), commitOf(1, 0, 5), &RemoteOwnerRecord{RemoteOwner{Epoch: 2}})...)
	for name, rec := range map[string]Record{
		"an unknown topic":     commitOf(2, 0, 1),
		"an unknown partition": commitOf(1, 2, 1),
		"generation 0":         commitOf(1, 1, 0),
		"an older generation":  commitOf(1, 0, 4),
		"the same owner epoch": &RemoteOwnerRecord{RemoteOwner{Epoch: 2}},
		"a topic that exists":  &DeletedRemoteTopicRecord{TopicID: testID(1), Name: "wide"},
	} {
		if err := NewDelta(base).Replay(rec); !errors.Is(err, ErrInconsistent) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Kafka's metadata of remote segments grows for ever, and slows every start (KIP-1266). Here a commit
// replaces the one before it, and costs the same in a topic of any size.
func TestCommitsDoNotGrowTheMetadata(t *testing.T) {
	const partitions, rounds = 5000, 1000
	recs := wideTopic(partitions)
	for i := range int32(partitions) {
		recs = append(recs, commitOf(1, i, 1))
	}
	img := mustApply(t, nil, recs...)
	size := len(img.AppendSnapshot(nil))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range int64(rounds) {
		img = mustApply(t, img, commitOf(1, 17, i+2))
	}
	runtime.ReadMemStats(&after)
	if perCommit := (after.TotalAlloc - before.TotalAlloc) / rounds; perCommit >= 10<<10 {
		t.Errorf("a commit allocates %d bytes, want less than 10 KiB", perCommit)
	}
	if grown := len(img.AppendSnapshot(nil)) - size; grown > 8 {
		t.Errorf("%d commits have added %d bytes to the snapshot", rounds, grown)
	}
}
