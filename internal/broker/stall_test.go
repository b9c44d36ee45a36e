package broker

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/wait"
)

// hangs has writes to the segments of topic t wait from hang to release. They hold the mutex of their
// log meanwhile, which would stop virtual time.
func hangs(disk *vfs.Fault) (hang, release func()) {
	var hanging atomic.Bool
	released := make(chan struct{})
	disk.SetHook(func(e vfs.Event) {
		if hanging.Load() && e.Op == vfs.OpWrite && strings.Contains(e.Name, "/t-") {
			<-released
		}
	})
	return func() { hanging.Store(true) }, sync.OnceFunc(func() { close(released) })
}

// Others take over from a leader whose append does not return. Once it has, that broker has what they have, and not what it wrote so late.
func TestRealOthersLeadWhileADiskHangs(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.addSettings("log.dir.stall.timeout.ms", "1000")
	for i := range c.faults {
		c.faults[i] = vfs.NewFault(c.disks[i])
	}
	c.start(0, 1, 2)
	c.create("t", 1)
	c.write("t", 1, 10)
	leader := c.metadata(c.client(0), "t").Topics[0].Partitions[0].Leader
	hung, other := int(leader-1), int(leader%3)
	hang, release := hangs(c.faults[hung])
	defer release() // before the nodes are stopped
	hang()
	producer := c.client(other, kgo.ProduceRequestTimeout(time.Hour), kgo.MetadataMinAge(50*time.Millisecond)) // it does not give up by itself
	written := make(chan error, 1)
	producer.Produce(t.Context(), &kgo.Record{Topic: "t", Value: []byte("late")}, func(_ *kgo.Record, err error) { written <- err })
	c.until(other, "t", "led by another", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader > 0 && p.Leader != leader })
	wait.Until(t, "the producer has gone to the new leader", func() bool { return len(written) > 0 })
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	release()
	c.inSync(other, "t", 3)
	c.sameLogs("t")
	c.unfenced(hung, 1, 2, 3)
}

// Nobody could take over from a lone broker, so that it goes on serving what needs no hung disk. Its stop does not wait for that disk.
func TestRealALoneBrokerServesWhileADiskHangs(t *testing.T) {
	t.Parallel()
	disk := vfs.NewFault(vfs.NewMem())
	b := started(t, disk, [2]string{"log.dir.stall.timeout.ms", "1000"})
	cl, other := clientOf(t, b), clientOf(t, b, kgo.RecordDeliveryTimeout(clusterPatience))
	defer cl.Close()
	defer other.Close()
	if _, err := kadm.NewClient(cl).CreateTopics(t.Context(), 1, 1, nil, "t", "u"); err != nil {
		t.Fatal(err)
	}
	hang, release := hangs(disk)
	defer release()
	hang()
	cl.Produce(t.Context(), &kgo.Record{Topic: "t"}, nil)
	wait.Until(t, "the disk counts as stalled", b.stalled.Load)
	if b.silent() {
		t.Error("a lone broker sends no heartbeats")
	}
	if err := other.ProduceSync(t.Context(), &kgo.Record{Topic: "u"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	stopped := make(chan error, 1)
	go func() { stopped <- b.Stop(context.Background()) }()
	wait.Until(t, "the stop has ended", func() bool { return len(stopped) > 0 })
	if err := <-stopped; !errors.Is(err, errStalled) {
		t.Errorf("the stop says %v", err)
	}
	release()
	wait.Until(t, "the rest of the node has stopped", func() bool {
		lock, err := disk.Lock("/data/.lock")
		return err == nil && lock.Close() == nil
	})
}
