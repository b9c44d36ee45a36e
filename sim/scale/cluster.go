package scale

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	controllerID      = 0
	racks             = 3
	replicationFactor = 3
	requestRecordsMax = 10_000 // as in package controller
	heartbeatInterval = 500 * time.Millisecond
	balanceInterval   = time.Minute // shorter than by default, to save idle heartbeats
)

// Size describes a cluster. Its brokers are numbered from 1 and are in three racks, and each
// partition has three replicas.
type Size struct {
	Brokers, Topics int
	Partitions      int // of each topic; below 10,000
}

func (s Size) String() string { return fmt.Sprintf("%d:%dx%d", s.Brokers, s.Topics, s.Partitions) }

// Image returns the metadata of a healthy cluster. It must be called outside a bubble.
func Image(t *testing.T, size Size) (img *metadata.Image) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, size.Brokers)
		c.createTopics("topic", size.Topics, size.Partitions)
		img = c.image()
	})
	return img
}

// cluster is a controller and the brokers that talk to it. It belongs to the goroutine of a test in a bubble.
type cluster struct {
	t          *testing.T
	controller *controller.Controller
	voter      *quorum.Node
	state      *follower
	log        logCounter
	running    map[ids.NodeID]*kmsg.BrokerHeartbeatRequest // the next heartbeat of each
}

// logCounter counts the lines of the controller's log.
type logCounter struct {
	t     *testing.T
	lines atomic.Int64
}

func (l *logCounter) Write(line []byte) (int, error) {
	l.lines.Add(1)
	if bytes.Contains(line, []byte("level=ERROR")) {
		l.t.Errorf("%s", line)
	}
	return len(line), nil
}

func newCluster(t *testing.T, brokers int) *cluster {
	c := &cluster{t: t, log: logCounter{t: t}, running: map[ids.NodeID]*kmsg.BrokerHeartbeatRequest{}}
	c.startController()
	for i := range brokers {
		c.start(ids.NodeID(i + 1))
	}
	return c
}

func (c *cluster) startController() {
	file, err := config.New([]settings.Entry{{Name: "node.id", Value: fmt.Sprint(controllerID)}})
	c.check(err)
	logger := slog.New(slog.NewTextHandler(&c.log, nil))
	c.state = new(follower)
	c.voter, err = quorum.Open(quorum.Config{
		NodeID: controllerID, Voters: []ids.NodeID{controllerID}, FS: vfs.NewMem(), Dir: "/", Logger: logger,
	}, c.state, nil)
	c.check(err)
	c.controller = controller.New(controller.Config{
		CoreConfig: controller.CoreConfig{SessionTimeout: file.SessionTimeout, BalanceInterval: balanceInterval},
		Founding:   func() (string, []metadata.Voter) { return ids.NewUUID().String(), nil },
	}, controller.Deps{Quorum: c.voter, Schema: config.NewSchema(func() *config.Broker { return file }), Logger: logger})
	c.state.controller = c.controller
	c.controller.Start()
	c.voter.Start()
	c.t.Cleanup(c.controller.Stop)
	c.t.Cleanup(c.voter.Stop)
	synctest.Wait()
}

func (c *cluster) image() *metadata.Image { return c.state.image.Load() }

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func ask[Resp kmsg.Response](c *cluster, req kmsg.Request) Resp {
	return c.controller.Do(c.t.Context(), controller.Caller{}, req).(Resp)
}

// start registers a new process of a broker, and has it unfenced.
func (c *cluster) start(id ids.NodeID) {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID = int32(id)
	req.IncarnationID = ids.NewUUID()
	req.Rack = new(fmt.Sprint("rack-", id%racks))
	req.LogDirs = [][16]byte{{1, byte(id >> 8), byte(id)}}
	req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: fmt.Sprintf("broker-%d.invalid", id), Port: 9092}}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	resp := ask[*kmsg.BrokerRegistrationResponse](c, req)
	c.check(controller.RegistrationError(resp))
	c.running[id] = &kmsg.BrokerHeartbeatRequest{BrokerID: int32(id), BrokerEpoch: resp.BrokerEpoch}
	c.heartbeat(id)
}

func (c *cluster) heartbeat(id ids.NodeID) {
	req := c.running[id]
	req.CurrentMetadataOffset = int64(c.image().Offset)
	resp := ask[*kmsg.BrokerHeartbeatResponse](c, req)
	c.check(kerr.ErrorForCode(resp.ErrorCode))
	req.UnknownTags = kmsg.Tags{}
	if resp.ShouldShutdown {
		delete(c.running, id)
	}
}

// createTopics uses as few requests as it can.
func (c *cluster) createTopics(prefix string, count, partitions int) {
	topics := make([]kmsg.CreateTopicsRequestTopic, count)
	for i := range topics {
		topics[i].Topic = fmt.Sprintf("%s-%07d", prefix, i)
		topics[i].NumPartitions = int32(partitions)
		topics[i].ReplicationFactor = replicationFactor
	}
	for some := range slices.Chunk(topics, requestRecordsMax/(partitions+1)) {
		for _, made := range ask[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{Version: 4, Topics: some}).Topics {
			if made.ErrorCode != 0 {
				c.t.Fatalf("creating %s: %v", made.Topic, kerr.ErrorForCode(made.ErrorCode))
			}
		}
	}
}
