//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/test/harness/nodes"
)

// tieredRun is a tiered topic that is written and read while brokers and the S3 server are killed.
type tieredRun struct {
	*run
	s3         *s3Server
	admin      *kadm.Client
	written    writeLedger
	transcript transcript
	readers    []*tieredReader
}

// tiered kills brokers and the S3 server for d, and checks what the readers got. Each reader is
// NAME=COMMAND.
func (s *stage) tiered(ctx context.Context, seed uint64, d time.Duration, readers, s3Command []string) error {
	r := &tieredRun{run: s.newRun(seed)}
	tearDown, err := r.setUp(func(need) bool { return false })
	if err != nil {
		return err
	}
	defer tearDown()
	if r.s3, err = newS3Server(s3Command, r.dir, r.port+s3ProxyPort); err != nil {
		return err
	}
	defer r.s3.close()
	if err := r.s3.start(ctx); err != nil {
		return err
	}
	defer r.cluster.KillAll()
	if err := r.cluster.StartAll(ctx); err != nil {
		return err
	}
	cl, err := r.load.Client()
	if err != nil {
		return err
	}
	defer cl.Close()
	r.admin = kadm.NewClient(cl)
	if _, err := r.admin.CreateTopic(ctx, partitions, nodes.Count, tieredTopicConfig, topic); err != nil {
		return err
	}
	for _, command := range readers {
		r.readers = append(r.readers, r.newReader(command))
	}
	err = r.disturb(ctx, d)
	if err == nil {
		err = r.check(ctx)
	}
	r.cluster.KillAll()
	return errors.Join(err, r.cluster.Sound(), r.s3.checkDurability(ctx))
}

var tieredTopicConfig = map[string]*string{
	"remote.storage.enable": new("true"),
	"min.insync.replicas":   new("2"),
	"retention.ms":          new("-1"),
	"local.retention.ms":    new("3000"),
	"segment.ms":            new("2000"),
}

// disturb runs the writers and the readers under kills. It returns when all of them have finished
// what they were doing at the end of d.
func (r *tieredRun) disturb(ctx context.Context, d time.Duration) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	running, stop := context.WithTimeout(ctx, d)
	defer stop()
	var all sync.WaitGroup
	start := func(task func(ctx, running context.Context) error) {
		all.Go(func() {
			if err := task(ctx, running); err != nil {
				fail(err)
			}
		})
	}
	for number := range int32(tieredWriters) {
		start(r.newWriter(number).write)
	}
	for _, reader := range r.readers {
		start(reader.readRepeatedly)
	}
	start(r.kill)
	all.Wait()
	return context.Cause(ctx)
}

// kill goes through its kinds of kills in rounds, each in a random order, so that a short run has all.
func (r *tieredRun) kill(ctx, killing context.Context) error {
	kinds := []struct {
		brokers int
		s3      bool
	}{{brokers: 1}, {brokers: 1}, {brokers: 1}, {brokers: nodes.Count}, {s3: true}, {brokers: 1, s3: true}}
	var order []int
	var brokerKills, s3Kills int
	for pause(killing, between(r.rng, 2*time.Second, 8*time.Second)) == nil {
		if len(order) == 0 {
			order = r.rng.Perm(len(kinds))
		}
		kind := kinds[order[0]]
		order = order[1:]
		var victims []*nodes.Node
		for _, i := range r.rng.Perm(nodes.Count)[:kind.brokers] {
			victims = append(victims, r.cluster.Nodes[i])
			brokerKills++
		}
		if kind.s3 {
			s3Kills++
		}
		if err := r.killAndRestart(ctx, victims, kind.s3); err != nil {
			return err
		}
	}
	fmt.Printf("kills: %d of brokers, %d of the S3 server\n", brokerKills, s3Kills)
	return nil
}

// killAndRestart restarts the brokers first, so that they also start without their bucket.
func (r *tieredRun) killAndRestart(ctx context.Context, brokers []*nodes.Node, s3 bool) error {
	if s3 {
		r.say("killing the S3 server")
		r.s3.process.Kill()
	}
	for _, n := range brokers {
		r.say("killing node %d", n.ID)
		if n.Ended() {
			return fmt.Errorf("node %d exited by itself; see %s", n.ID, n.Log)
		}
		n.Kill()
	}
	// After a long pause, a follower's next records have left the leader's disk.
	if err := pause(ctx, between(r.rng, 0, 12*time.Second)); err != nil {
		return err
	}
	for _, n := range brokers {
		if err := n.Start(); err != nil {
			return err
		}
	}
	if s3 {
		if err := r.s3.start(ctx); err != nil {
			return err
		}
		r.say("the S3 server takes writes")
	}
	return r.cluster.Await(ctx, "all nodes are up", r.cluster.Complete)
}

// check has every reader read the whole topic once more, when all of it has left the leaders' disks.
func (r *tieredRun) check(ctx context.Context) error {
	if err := r.cluster.Await(ctx, "the cluster is healthy", r.cluster.Well); err != nil {
		return err
	}
	ends := r.written.committedEnds()
	if err := r.cluster.Await(ctx, "the records are only in the bucket", func(ctx context.Context) error {
		starts, err := r.localStarts(ctx)
		if err == nil && !reached(starts, ends) {
			err = fmt.Errorf("the local logs start at %v, and the records end at %v", starts, ends)
		}
		return err
	}); err != nil {
		return err
	}
	for _, reader := range r.readers {
		if err := reader.readOnce(ctx); err != nil {
			return err
		}
		fmt.Printf("%s: %d reads from the start, %d records, %d of them from the bucket\n", reader.name, reader.rounds, reader.records, reader.remote)
		if reader.remote <= reader.records/2 {
			return fmt.Errorf("%s got most of its records from local disks", reader.name)
		}
	}
	summary, err := r.written.check(&r.transcript)
	if err != nil {
		return err
	}
	fmt.Println("written:", summary)
	fmt.Printf("downloaded by the brokers: %.1f MB\n", float64(r.s3.downloaded.Load())/1e6)
	restarts, err := r.cluster.Lines(make([]int64, nodes.Count), regexp.MustCompile("restarted the log at the end of the remote log"))
	if err != nil {
		return err
	}
	fmt.Println("replicas that restarted from the bucket:", len(restarts))
	if err := r.cluster.StopAll(); err != nil {
		return err
	}
	return r.verifyBucket(ctx)
}

// localStarts returns the first offset that each partition's leader has on its disk.
func (r *tieredRun) localStarts(ctx context.Context) (starts offsets, _ error) {
	listed, err := r.admin.ListLocalLogStartOffsets(ctx, topic)
	if err := errors.Join(err, listed.Error()); err != nil {
		return starts, err
	}
	for p, o := range listed[topic] {
		starts[p] = o.Offset
	}
	return starts, nil
}

// verifyBucket checks every object of node 1's bucket. The nodes must have stopped.
func (r *run) verifyBucket(ctx context.Context) error {
	config := r.cluster.Node(1).Data + ".properties"
	out, err := exec.CommandContext(ctx, r.moldau, "debug", "bucket", "verify", topic, "--config", config).CombinedOutput()
	if err != nil {
		return fmt.Errorf("moldau debug bucket verify: %w:\n%s", err, out)
	}
	fmt.Printf("bucket: %s", out)
	return nil
}
