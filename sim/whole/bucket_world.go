package whole

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/sim/machine"
)

const (
	taskInterval = time.Second
	grace        = 3 * time.Second
	// operatorHost is never cut off.
	operatorHost = "operator"
)

// bucketWorld is a cluster with a faulty bucket and an operator.
type bucketWorld struct {
	*world
	voters   []*node
	bucket   *faultyBucket
	ambushed []string // the suffixes of the keys that an ambush may wait for
	logins   bool     // whether brokers have a second listener, with SASL
	coverage Coverage
	operator *machine.Process
}

func newBucketWorld(machines *world, objects *objstore.Memory, coverage Coverage) *bucketWorld {
	w := &bucketWorld{world: machines, coverage: coverage, ambushed: []string{bucket.SegmentSuffix, ".manifest", ".json"}}
	w.supervised = true
	w.durability = "fsync" // so only an unclean election may lose records
	w.delay = time.Millisecond
	w.operator = w.net.Start(operatorHost)
	w.bucket = newFaultyBucket(w, objects)
	w.bucketOf = w.bucket.storeOf
	return w
}

// settings returns what the worlds with a bucket have in common.
func (w *bucketWorld) settings(n *node, url string) []string {
	var voters []string
	for _, v := range w.voters {
		voters = append(voters, fmt.Sprintf("%d@%s", v.id, v.control()))
	}
	role, listener := "broker", "PLAINTEXT://"+n.address()
	if n.controllerOnly {
		role, listener = "controller", "CONTROLLER://"+n.control()
	} else if slices.Contains(w.voters, n) {
		role, listener = "broker,controller", listener+",CONTROLLER://"+n.control()
	}
	if w.logins {
		listener += ",LOGIN://" + n.login()
	}
	return []string{
		fmt.Sprint("node.id=", n.id),
		"process.roles=" + role,
		"listeners=" + listener,
		"log.dirs=" + dataDir,
		"controller.quorum.voters=" + strings.Join(voters, ","),
		"controller.listener.names=CONTROLLER",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
		"auto.create.topics.enable=false",
		"auto.leader.rebalance.enable=false",
		"balancer.enable=false",
		"log.ack.durability=" + n.world.durability,
		"transaction.state.log.num.partitions=1",
		"metadata.log.max.record.bytes.between.snapshots=20000",
		"replica.lag.time.max.ms=3000",
		"replica.high.watermark.checkpoint.interval.ms=3000",
		"log.initial.task.delay.ms=0",
		"log.retention.check.interval.ms=1000",
		"log.cleaner.backoff.ms=1000",
		"log.cleaner.dedupe.buffer.size=1100000",
		"remote.log.storage.system.enable=true",
		"remote.storage.url=" + url,
		fmt.Sprint("remote.log.manager.task.interval.ms=", taskInterval.Milliseconds()),
		fmt.Sprint("remote.log.delete.grace.ms=", grace.Milliseconds()),
	}
}

func (w *bucketWorld) drawBucketFault() bucketFault {
	return pick(w.rng, bucketDown, bucketSlow, bucketHangs, bucketFlaky, bucketMute, bucketLate, bucketCorrupts, bucketReadOnly, bucketNoRanges)
}

// ambush ends a leader's process or cuts it off from the controllers in the middle of a commit.
func (w *bucketWorld) ambush(faults context.Context, n *node, lasting time.Duration) {
	what := w.rng.IntN(3)
	strike := func() {
		if faults.Err() != nil {
			return
		}
		switch what {
		case 0:
			w.trace.add("%s is killed during a commit", n.host)
			w.kill(n)
		case 1:
			w.trace.add("%s loses its power during a commit", n.host)
			w.cutPower(n)
		default:
			w.trace.add("%s is cut off from the controllers during a commit", n.host)
			for _, c := range w.voters {
				if c != n {
					w.cutFor(lasting, [2]string{n.host, c.host}, [2]string{c.host, n.host})
				}
			}
		}
		w.startAfter(n, lasting)
	}
	w.bucket.setAmbush(n, &ambush{
		suffix: pick(w.rng, w.ambushed...),
		after:  between(w.rng, 0, 10*time.Millisecond),
		strike: strike,
	})
}
