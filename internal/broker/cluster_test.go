package broker

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// clusterPatience bounds a request that must succeed, so that a broken test ends.
const clusterPatience = 30 * time.Second

// cluster is three nodes that are brokers and controllers. Node i has the id i+1.
type cluster struct {
	harness
	clients [3]string // addresses of the listeners for clients
	disks   [3]*vfs.Mem
	faults  [3]*vfs.Fault // over disks, where a test has a disk fail; else nil
	nodes   [3]*Broker    // nil while it does not run
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{harness: newHarness(t)}
	for i := range c.nodes {
		c.clients[i], c.disks[i] = c.AddNode(i+1, inproc.Combined).Addr, vfs.NewMem()
	}
	return c
}

// node returns node i, ready to start on the disk that the test has given it.
func (c *cluster) node(i int) *testNode {
	n := c.Nodes[i]
	if n.FS = c.disks[i]; c.faults[i] != nil {
		n.FS = c.faults[i]
	}
	return n
}

// start starts nodes at the same time and returns once all serve clients.
func (c *cluster) start(indexes ...int) {
	c.t.Helper()
	var nodes []*testNode
	for _, i := range indexes {
		nodes = append(nodes, c.node(i))
	}
	c.StartNodes(nodes...)
	for _, i := range indexes {
		c.nodes[i], _ = c.Nodes[i].Broker()
	}
}

func (c *cluster) stop(i int) {
	c.t.Helper()
	c.StopNodes(c.Nodes[i])
	c.nodes[i] = nil
}

func (c *cluster) stopAll() {
	for i := range c.nodes {
		c.stop(i)
	}
}

// client is a client that knows one node only.
func (c *cluster) client(i int, opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	return c.clientAt(c.clients[i], opts...)
}

// leading waits until one of the nodes that run is the active controller, as each of them sees it.
func (c *cluster) leading() (node int) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		seen := map[ids.NodeID]bool{}
		for _, b := range c.nodes {
			if b != nil {
				seen[b.quorum.Status().Leader] = true
			}
		}
		for leader := range seen {
			if len(seen) == 1 && leader != ids.NoNode && c.nodes[leader-1] != nil {
				node = int(leader - 1)
				return nil
			}
		}
		return fmt.Errorf("the nodes see %v lead", seen)
	})
	return node
}

// unfenced waits until node i sees just these brokers at work.
func (c *cluster) unfenced(i int, want ...int32) {
	c.t.Helper()
	cl := c.client(i)
	wait.NoError(c.t, func() error {
		var seen []int32
		for _, b := range c.metadata(cl, "").Brokers {
			seen = append(seen, b.NodeID)
		}
		return sameBrokers(i+1, seen, want)
	})
}

func sameBrokers(node int, seen, want []int32) error {
	slices.Sort(seen)
	if !slices.Equal(seen, want) {
		return fmt.Errorf("node %d sees the brokers %v, want %v", node, seen, want)
	}
	return nil
}

// Three nodes with nothing on their disks become one cluster; topics are created through each of them, and each finds what
// it has created. Their partitions are spread, and clients find all of them wherever they begin.
func TestThreeNodesFormACluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(2, 0, 1)
		c.unfenced(0, 1, 2, 3)
		id := c.nodes[0].metadata.Image().ClusterID()
		for i := range c.nodes {
			if got := c.nodes[i].store.ClusterID(); got != id || id == "" {
				t.Errorf("node %d has cluster id %q on its disk, the cluster is %q", i+1, got, id)
			}
			topic := fmt.Sprintf("through-%d", i+1)
			cl := c.client(i, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			admin := kadm.NewClient(cl)
			if _, err := admin.CreateTopic(t.Context(), 6, 1, nil, topic); err != nil {
				t.Fatal(err)
			}
			led := c.leaders(cl, topic) // whoever has created a topic finds it there at once
			if len(led) != 3 || led[1] != 2 || led[2] != 2 {
				t.Errorf("six partitions are led by %v", led)
			}
			for p := range int32(6) {
				if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: p, Value: []byte("hello")}).FirstErr(); err != nil {
					t.Fatal(err)
				}
			}
		}
		reader := c.client(1, kgo.ConsumeTopics("through-1", "through-2", "through-3"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		for n := 0; n < 18; {
			fetches := reader.PollFetches(t.Context())
			if err := fetches.Err(); err != nil {
				t.Fatal(err)
			}
			n += fetches.NumRecords()
		}
	})
}

// metadata asks the node of a client, and no other, once for a topic, or for none.
func (c *cluster) metadata(cl *kgo.Client, topic string) *kmsg.MetadataResponse {
	c.t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	if topic != "" {
		asked := kmsg.NewMetadataRequestTopic()
		asked.Topic = &topic
		req.Topics = append(req.Topics, asked)
	}
	resp, err := cl.SeedBrokers()[0].Request(c.t.Context(), req)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp.(*kmsg.MetadataResponse)
}

// leaders returns how many partitions of a topic each broker leads, as the node of a client sees it.
func (c *cluster) leaders(cl *kgo.Client, topic string) map[int32]int {
	c.t.Helper()
	led := map[int32]int{}
	for _, p := range c.metadata(cl, topic).Topics[0].Partitions {
		led[p.Leader]++
	}
	return led
}

// Another node decides once the active controller has ended, and what was decided before is known to it.
func TestControllerFailsOver(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		for n := range 3 {
			ended := c.leading()
			c.stop(ended)
			other := (ended + 1) % 3
			c.leading()
			admin := kadm.NewClient(c.client(other))
			topic := fmt.Sprintf("t%d", n)
			if _, err := admin.CreateTopic(t.Context(), 2, 1, nil, topic); err != nil {
				t.Fatal(err)
			}
			c.start(ended)
			c.unfenced(ended, 1, 2, 3)
			for back, m := c.client(ended), 0; m <= n; m++ {
				if led := c.leaders(back, fmt.Sprintf("t%d", m)); len(led) != 2 {
					t.Fatalf("after its %d. return node %d sees the leaders %v of t%d", n, ended+1, led, m)
				}
			}
		}
	})
}

// Two of three nodes check their logs. They vote meanwhile, so that the third, which has checked its own, serves clients.
func TestVotesWhileLogsAreChecked(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		c.create("t", 3)
		c.write("t", 3, 10)
		c.stopAll()
		release := make(chan struct{})
		releaseAll := sync.OnceFunc(func() { close(release) })
		defer releaseAll() // before the nodes are stopped
		checked := make(chan struct{}, 2)
		for i := range 2 {
			c.faults[i] = vfs.NewFault(c.disks[i])
			c.faults[i].SetHook(func(e vfs.Event) {
				if e.Op == vfs.OpRemove && filepath.Base(e.Name) == ".kafka_cleanshutdown" {
					<-release
				}
			})
			n := c.node(i)
			go func() {
				if err := n.Start(t.Context()); err != nil {
					t.Error(err)
				}
				checked <- struct{}{}
			}()
		}
		if err := c.node(2).Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := kadm.NewClient(c.client(2)).CreateTopic(t.Context(), 1, 1, nil, "u"); err != nil {
			t.Fatal(err)
		}
		if len(checked) > 0 {
			t.Error("a node has started whose logs are being checked")
		}
		releaseAll()
		<-checked
		<-checked
		c.unfenced(0, 1, 2, 3)
	})
}

// Brokers that ask who leads are told where controllers are configured to be, not where they were when the cluster began.
func TestControllersThatHaveMoved(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		c.stopAll()
		for _, n := range c.Nodes {
			n.ControllerAddr = c.FreeAddr()
		}
		c.start(0, 1, 2)
		leader := c.leading()
		for i, b := range c.nodes {
			d, err := b.quorum.Describe(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if d.LeaderAddress != c.Nodes[leader].ControllerAddr {
				t.Errorf("node %d says that the leader is at %s, and it is at %s", i+1, d.LeaderAddress, c.Nodes[leader].ControllerAddr)
			}
			for j, v := range d.Voters {
				if v.Endpoint != c.Nodes[j].ControllerAddr {
					t.Errorf("node %d says that node %d is at %s, and it is at %s", i+1, v.Node, v.Endpoint, c.Nodes[j].ControllerAddr)
				}
			}
		}
	})
}

// Replicas are followed while brokers come, one after the other, to use another listener between them.
func TestInterBrokerListenerChanges(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		for _, n := range c.Nodes {
			n.Settings = inproc.Settings(
				"listeners", fmt.Sprintf("PLAINTEXT://%s,CONTROLLER://%s,SECOND://%s", n.Addr, n.ControllerAddr, c.FreeAddr()),
				"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,SECOND:PLAINTEXT,CONTROLLER:PLAINTEXT")
		}
		c.addSettings("inter.broker.listener.name", "PLAINTEXT")
		c.start(0, 1, 2)
		c.create("t", 3)
		c.addSettings("inter.broker.listener.name", "SECOND")
		for i := range c.nodes {
			c.stop(i)
			c.start(i)
			c.inSync(i, "t", 3)
		}
	})
}

// A node whose disk was emptied joins again as a new member and broker, and has a vote once more.
func TestEmptiedNodeJoinsAgain(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(0, 1, 2)
		if _, err := kadm.NewClient(c.client(0)).CreateTopic(t.Context(), 2, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		c.stop(1)
		c.disks[1] = vfs.NewMem()
		c.start(1)
		c.unfenced(1, 1, 2, 3)
		wait.NoError(t, func() error {
			if c.nodes[1].quorum.Status().Leader == ids.NoNode || !c.votes(1) {
				return errors.New("the new directory has no vote")
			}
			return nil
		})
		// It is needed for a majority now.
		c.stop(0)
		c.leading()
		if _, err := kadm.NewClient(c.client(2)).CreateTopic(t.Context(), 1, 1, nil, "u"); err != nil {
			t.Fatal(err)
		}
	})
}

// votes tells whether the leader counts the directory that node i has now.
func (c *cluster) votes(i int) bool {
	d, err := c.nodes[c.leading()].quorum.Describe(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	for _, v := range d.Voters {
		if v.Node == ids.NodeID(i+1) && v.Directory == c.nodes[i].store.MetadataDirectory() {
			return true
		}
	}
	return false
}
