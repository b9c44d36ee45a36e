package broker

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// shown is everybody who follows the metadata, and calls look when partitions are shown something.
type shown struct{ look func() }

func (s shown) Apply(*metadata.Delta, *metadata.Image)           { s.look() }
func (shown) Retry(*metadata.Image) []metadata.LocalPartition    { return nil }
func (shown) Elected([]metadata.LocalPartition)                  {}
func (shown) Reconfigure(*metadata.Image)                        {}
func (shown) Applied(*metadata.Image, []byte, []*metadata.Topic) {}
func (shown) LeaderChanged(bool, ids.LeaderEpoch)                {}

// A partition that is shown a new leader or other in-sync replicas goes by the brokers of the same entry: it must not wait for a replica
// whose broker is fenced in it.
func TestPartitionsSeeTheBrokersOfTheirEntry(t *testing.T) {
	m := newMetadataLog(1, slog.New(slog.DiscardHandler))
	var seen []int64
	m.followers = followers{configs: shown{}, partitions: shown{func() { seen = append(seen, m.activeBrokerEpoch(replica.PartitionKey{}, 2)) }}, coordinators: shown{func() {}},
		controller: shown{}, elected: func(*metadata.Image) {}, brokers: func() {}}
	apply := func(offset ids.Offset, recs ...metadata.Record) {
		t.Helper()
		if err := m.Apply(offset, 1, metadata.AppendEnvelope(nil, recs)); err != nil {
			t.Fatal(err)
		}
	}
	apply(1, &metadata.RegisterBrokerRecord{BrokerID: 1, IncarnationID: m.incarnation, BrokerEpoch: metadata.EpochOfEntry})
	apply(2, &metadata.RegisterBrokerRecord{BrokerID: 2, IncarnationID: ids.NewUUID(), BrokerEpoch: metadata.EpochOfEntry})
	apply(3, &metadata.RegisterBrokerRecord{BrokerID: 2, IncarnationID: ids.NewUUID(), BrokerEpoch: metadata.EpochOfEntry, Fenced: true})
	if len(seen) != 3 || seen[0] != partition.NoBrokerEpoch || seen[1] != 2 || seen[2] != partition.NoBrokerEpoch {
		t.Errorf("partitions saw broker 2 stand at %v", seen)
	}
}

// A broker that was unregistered before it heard of its registration, and is registered once more by the same request sent again, goes by
// the epoch that counts: the leaders that it follows have it in sync under no other.
func TestEpochOfTheLastRegistration(t *testing.T) {
	m := newMetadataLog(1, slog.New(slog.DiscardHandler))
	var seen []int64
	m.followers = followers{configs: shown{}, partitions: shown{func() { seen = append(seen, m.epoch.Load()) }}, coordinators: shown{func() {}},
		controller: shown{}, elected: func(*metadata.Image) {}, brokers: func() {}}
	own := &metadata.RegisterBrokerRecord{BrokerID: 1, IncarnationID: m.incarnation, BrokerEpoch: metadata.EpochOfEntry}
	for i, rec := range []metadata.Record{
		own, &metadata.UnregisterBrokerRecord{BrokerID: 1, BrokerEpoch: 1}, own,
		&metadata.RegisterBrokerRecord{BrokerID: 1, IncarnationID: ids.NewUUID(), BrokerEpoch: metadata.EpochOfEntry}, // somebody else
	} {
		if err := m.Apply(ids.Offset(i+1), 1, metadata.AppendEnvelope(nil, []metadata.Record{rec})); err != nil {
			t.Fatal(err)
		}
	}
	if want := []int64{1, 1, 3, 3}; !slices.Equal(seen, want) {
		t.Errorf("partitions saw the epochs %v, want %v", seen, want)
	}
}

// behind is a quorum from which a node hears everything at once.
type behind struct {
	following
	hear func() error
}

func (b behind) ReadIndex(ctx context.Context) error { return errors.Join(ctx.Err(), b.hear()) }

// A process whose registration is no more by the time that it hears of it says so and ends.
func TestDisplacedBeforeItKnows(t *testing.T) {
	for _, c := range []struct {
		next metadata.Record
		want string
	}{
		{&metadata.RegisterBrokerRecord{BrokerID: 1, IncarnationID: ids.NewUUID(), BrokerEpoch: metadata.EpochOfEntry}, "another process has registered as broker 1"},
		{&metadata.UnregisterBrokerRecord{BrokerID: 1, BrokerEpoch: 1}, "broker 1 was unregistered"},
	} {
		m := newMetadataLog(1, slog.New(slog.DiscardHandler))
		m.followers = followers{configs: shown{}, partitions: shown{func() {}}, coordinators: shown{func() {}}, controller: shown{}, brokers: func() {}}
		own := &metadata.RegisterBrokerRecord{BrokerID: 1, IncarnationID: m.incarnation, BrokerEpoch: metadata.EpochOfEntry}
		hear := sync.OnceValue(func() error {
			return errors.Join(m.Apply(1, 1, metadata.AppendEnvelope(nil, []metadata.Record{own})), m.Apply(2, 1, metadata.AppendEnvelope(nil, []metadata.Record{c.next})))
		})
		b := &brokerRole{node: &node{metadata: m, quorum: behind{hear: hear}}, lifecycle: &lifecycle{epoch: 1}}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := b.waitRegistered(ctx); err == nil || err.Error() != c.want {
			t.Errorf("%v, want: %s", err, c.want)
		}
	}
}

// TestEntriesFitTheQuorum: what the controller puts into one entry the quorum takes.
func TestEntriesFitTheQuorum(t *testing.T) {
	if metadata.EntryBytesMax > quorum.EntryBytesMax {
		t.Errorf("%d bytes are decided at once, and the quorum takes %d", metadata.EntryBytesMax, quorum.EntryBytesMax)
	}
}
