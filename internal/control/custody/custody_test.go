package custody

import (
	"reflect"
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

const self, other ids.NodeID = 1, 2

var (
	topic, dir, process = ids.UUID{1: 1}, ids.UUID{1: 2}, ids.UUID{1: 3}
	replica             = log.Replica{TopicPartition: ids.TopicPartition{Topic: "t"}, TopicID: topic}
)

// next returns img after a change of controller and some records.
func next(t testing.TB, img *metadata.Image, recs ...metadata.Record) *metadata.Image {
	t.Helper()
	d := metadata.NewDelta(img)
	for _, rec := range append([]metadata.Record{img.NextTimeline(ids.NewUUID())}, recs...) {
		if err := d.Replay(rec); err != nil {
			t.Fatal(err)
		}
	}
	return d.Apply(img.Offset+1, 1)
}

func on(node ids.NodeID) metadata.Record {
	only := []ids.NodeID{node}
	return &metadata.PartitionRecord{TopicID: topic, Partition: metadata.Partition{Replicas: only, ISR: only, Leader: node, Directories: []ids.DirectoryID{dir}}}
}

func registered(incarnation ids.UUID) metadata.Record {
	return &metadata.RegisterBrokerRecord{BrokerID: self, IncarnationID: incarnation, LogDirs: []ids.DirectoryID{dir}}
}

func newLedger(img *metadata.Image, incarnation ids.UUID, unverified Set) *Ledger {
	return new(Ledger).Next(img.HostedBy(self), incarnation, unverified)
}

func disks(l *Ledger, replicas ...log.Replica) Disks {
	d := Disks{Node: self, Replicas: replicas}
	if l != nil {
		d.Ledgers = map[ids.DirectoryID]*Ledger{dir: l}
	}
	return d
}

func TestFate(t *testing.T) {
	empty := next(t, &metadata.Image{}, registered(process))
	away := next(t, empty, &metadata.TopicRecord{Name: "t", TopicID: topic}, on(other))
	here := next(t, away, on(self))
	ledger := newLedger(here, process, nil)
	for name, c := range map[string]struct {
		img    *metadata.Image
		ledger *Ledger
		want   Fate
	}{
		"moved away later":             {next(t, here, on(other)), ledger, Delete},
		"deleted later":                {next(t, here, &metadata.RemoveTopicRecord{TopicID: topic}), ledger, Delete},
		"move lost":                    {away, ledger, SetAside},
		"move lost, and overtaken":     {next(t, next(t, next(t, away))), ledger, SetAside},
		"creation lost":                {next(t, empty), ledger, SetAside},
		"moved, without a ledger":      {away, nil, SetAside},
		"gained after the last ledger": {next(t, away), newLedger(away, process, nil), SetAside},
		"copied in":                    {next(t, empty), newLedger(empty, process, nil), Keep},
	} {
		if got, _ := Assess(c.img, disks(c.ledger, replica)).Fate(c.img, replica); got != c.want {
			t.Errorf("%s: fate %d, want %d", name, got, c.want)
		}
	}
}

func TestIncompleteReplicas(t *testing.T) {
	here := next(t, &metadata.Image{}, registered(process), &metadata.TopicRecord{Name: "t", TopicID: topic}, on(self))
	ledger, later := newLedger(here, process, nil), ids.NewUUID()
	stamped := *ledger
	stamped.Stamp = 2
	told := func(stamp int64) metadata.Record {
		return &metadata.DisksRecord{BrokerID: self, Disks: metadata.Disks{Stamps: map[ids.DirectoryID]int64{dir: stamp}}}
	}
	for name, c := range map[string]struct {
		img   *metadata.Image
		disks Disks
		want  bool
	}{
		"never written":              {next(t, here), disks(ledger), false},
		"deleted on a lost move":     {next(t, here), disks(newLedger(next(t, here, on(other)), process, nil)), true},
		"old copy of the disk":       {next(t, here, registered(later)), disks(ledger, replica), true},
		"crashed after registering":  {next(t, here, registered(later)), disks(ledger.Announce(later), replica), false},
		"copied before a stamp":      {next(t, here, told(3)), disks(&stamped, replica), true},
		"crashed after a stamp":      {next(t, here, told(2)), disks(&stamped, replica), false},
		"crashed before it told":     {next(t, here, told(1)), disks(&stamped, replica), false},
		"crashed again at a start":   {next(t, here, told(2)), disks(stamped.Announce(later), replica), false},
		"copied during a start":      {next(t, here, registered(later), told(1)), disks(stamped.Announce(later), replica), true},
		"stamps of a former process": {next(t, here, told(2), registered(later)), disks(newLedger(here, later, nil), replica), false},
	} {
		if got := Assess(c.img, c.disks).Report.Incomplete.Has(topic, 0); got != c.want {
			t.Errorf("%s: incomplete is %v", name, got)
		}
	}
}

func TestLeaderEpochShowsARollbackWithoutALedger(t *testing.T) {
	img := next(t, &metadata.Image{}, &metadata.TopicRecord{Name: "t", TopicID: topic}, on(self))
	newer := replica
	newer.LeaderEpoch = 4
	if a := Assess(img, disks(nil, newer)); !a.Report.RolledBack || a.Report.LeaderEpoch != 4 || !a.Unverified.Has(topic, 0) {
		t.Errorf("%+v", a)
	}
}

func TestOutdates(t *testing.T) {
	img := next(t, &metadata.Image{})
	before := newLedger(img, process, nil).Encode()
	sameProcess, laterProcess := newLedger(next(t, img), process, nil).Encode(), newLedger(next(t, img), ids.NewUUID(), nil).Encode()
	got := []bool{Outdates(laterProcess, before), Outdates(before, laterProcess), Outdates(sameProcess, before), Outdates(laterProcess, nil)}
	if want := []bool{true, false, false, false}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func FuzzLedger(f *testing.F) {
	img := next(f, &metadata.Image{}, registered(process), &metadata.TopicRecord{Name: "t", TopicID: topic}, on(self))
	f.Add(newLedger(img, process, Set{topic: {0}}).Encode())
	f.Add([]byte(`{"version":1,"position":{"timeline":-9223372036854775808}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		l, err := DecodeLedger(data)
		if err != nil {
			return
		}
		Assess(img, disks(l, replica))
		if again, err := DecodeLedger(l.Encode()); err != nil || !reflect.DeepEqual(again, l) {
			t.Errorf("read %+v, %v; wrote %+v", again, err, l)
		}
	})
}

func TestLedgerThatFollowsEqualsANewOne(t *testing.T) {
	hosted, ledger := new(metadata.Image).HostedBy(self), new(Ledger)
	for _, rec := range []metadata.Record{
		&metadata.TopicRecord{Name: "t", TopicID: topic}, on(self), registered(process),
		&metadata.PartitionRecord{TopicID: topic, PartitionID: 1}, on(other), on(self), &metadata.RemoveTopicRecord{TopicID: topic},
	} {
		hosted = hosted.After(metadata.Between(hosted.Image, next(t, hosted.Image, rec)))
		ledger = ledger.Next(hosted, process, Set{topic: {0}})
		plain := newLedger(hosted.Image, process, Set{topic: {0}})
		plain.encoded = nil
		if got, want := string(ledger.Encode()), string(plain.Encode()); got != want {
			t.Errorf("after %+v the ledger is %s, want %s", rec, got, want)
		}
	}
}
