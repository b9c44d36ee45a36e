package scale

import (
	"sync/atomic"

	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// follower is the quorum.StateMachine of a node without partitions.
type follower struct {
	controller *controller.Controller // nil on an observer
	image      atomic.Pointer[metadata.Image]
	logBytes   atomic.Int64 // of the entries applied
}

func (f *follower) Apply(offset ids.Offset, epoch ids.LeaderEpoch, data []byte) error {
	recs, err := metadata.ReadEnvelope(data)
	if err != nil {
		return err
	}
	delta := metadata.NewDelta(f.image.Load())
	for _, rec := range recs {
		if err := delta.Replay(rec); err != nil {
			return err
		}
	}
	f.logBytes.Add(int64(len(data)))
	f.publish(delta.Apply(offset, epoch), data, delta.DeletedTopics())
	return nil
}

func (f *follower) Restore(offset ids.Offset, epoch ids.LeaderEpoch, snapshot []byte) error {
	img, err := metadata.ReadSnapshot(snapshot, offset, epoch)
	if err != nil {
		return err
	}
	f.publish(img, nil, nil)
	return nil
}

func (f *follower) publish(img *metadata.Image, data []byte, deleted []*metadata.Topic) {
	f.image.Store(img)
	if f.controller != nil {
		f.controller.Applied(img, data, deleted)
	}
}

func (f *follower) Snapshot() ([]byte, error) { return f.image.Load().AppendSnapshot(nil), nil }

func (f *follower) LeaderChanged(leading bool, epoch ids.LeaderEpoch) {
	f.controller.LeaderChanged(leading, epoch)
}
