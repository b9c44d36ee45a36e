package onebroker

import (
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const brokerEpoch = 2

// A controller serves a real metadata log. Its only decision is to admit the broker.
type controller struct {
	t     *testing.T
	log   *quorum.Node
	epoch atomic.Int32
	done  chan struct{} // gets a token at the election, and for each applied entry

	// The state stays encoded, so that it costs the broker's garbage collector nothing.
	snapshot []byte
	entries  [][]byte // since the snapshot
}

func startController(t *testing.T) *controller {
	c := &controller{t: t, done: make(chan struct{}, 1), snapshot: new(metadata.Image).AppendSnapshot(nil)}
	cfg := quorum.Config{
		NodeID:        controllerID,
		Voters:        []ids.NodeID{controllerID},
		FS:            vfs.NewMem(),
		Dir:           "/",
		SnapshotBytes: 20 << 20,
		Logger:        slog.New(slog.DiscardHandler),
	}
	var err error
	c.log, err = quorum.Open(cfg, c, nil)
	check(t, err)
	c.log.Start()
	t.Cleanup(c.log.Stop)
	<-c.done
	return c
}

func (c *controller) commit(records ...metadata.Record) {
	if err := c.log.Propose(ids.LeaderEpoch(c.epoch.Load()), metadata.AppendEnvelope(nil, records)); err != nil {
		c.t.Error(err)
		return
	}
	<-c.done
}

func (c *controller) LeaderChanged(leading bool, epoch ids.LeaderEpoch) {
	if leading {
		c.epoch.Store(int32(epoch))
		c.done <- struct{}{}
	}
}

func (c *controller) Apply(_ ids.Offset, _ ids.LeaderEpoch, data []byte) error {
	c.entries = append(c.entries, data)
	c.done <- struct{}{}
	return nil
}

func (c *controller) Restore(_ ids.Offset, _ ids.LeaderEpoch, snapshot []byte) error {
	c.snapshot, c.entries = snapshot, nil
	return nil
}

func (c *controller) Snapshot() ([]byte, error) {
	img, err := metadata.ReadSnapshot(c.snapshot, 0, 0)
	if err != nil {
		return nil, err
	}
	delta := metadata.NewDelta(img)
	for _, entry := range c.entries {
		records, err := metadata.ReadEnvelope(entry)
		if err != nil {
			return nil, err
		}
		for _, r := range records {
			if err := delta.Replay(r); err != nil {
				return nil, err
			}
		}
	}
	c.snapshot, c.entries = delta.Apply(0, 0).AppendSnapshot(nil), nil
	return c.snapshot, nil
}

func (c *controller) respond(x *server.Exchange, req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		return c.log.Fetch(x.Context(), quorum.Identity{Node: self}, req)
	case *kmsg.FetchSnapshotRequest:
		return c.log.FetchSnapshot(req)
	case *kmsg.BrokerRegistrationRequest:
		c.commit(&metadata.RegisterBrokerRecord{
			BrokerID:      self,
			BrokerEpoch:   brokerEpoch,
			IncarnationID: req.IncarnationID,
			Endpoints:     endpointsOf(self),
			LogDirs:       []ids.DirectoryID{req.LogDirs[0]},
		})
		return &kmsg.BrokerRegistrationResponse{BrokerEpoch: brokerEpoch}
	case *kmsg.BrokerHeartbeatRequest:
		return &kmsg.BrokerHeartbeatResponse{IsCaughtUp: true, ShouldShutdown: req.WantShutdown}
	case *kmsg.AssignReplicasToDirsRequest:
	default: // such as AlterPartition, if the stand-ins did not keep up
		c.t.Errorf("the controller got a request of type %T", req)
	}
	return req.ResponseKind()
}
