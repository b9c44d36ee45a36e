//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/pipeline"
)

const (
	// founder is the node that the cluster begins with. It is also the last to leave, so the
	// applications outlive the only broker that they were configured with.
	founder = 5

	// The ballast, in each partition of one topic, gives the moves something to copy.
	ballastRecords, ballastRecordBytes = 32, 32 << 10
)

// growth changes the nodes of a cluster under the pipeline and the applications. Its run's cluster
// has all five nodes, whether they are running or not.
type growth struct {
	*txnRun
	members    *nodes.Cluster // the nodes that are part of the cluster at the moment
	apps       []*application
	started    []*application // those of apps that are running
	replicated bool           // the topics have three replicas
}

// growth runs the steps of growth_steps.go, and checks what the clients saw and what the nodes stored.
func (s *stage) growth(ctx context.Context, seed uint64, limit time.Duration, apps []*application) error {
	g := newGrowth(s.newRun(seed), apps)
	tearDown, err := g.setUp(func(need) bool { return false })
	if err != nil {
		return err
	}
	defer tearDown()
	defer g.cluster.KillAll()
	for _, a := range apps {
		defer a.kill()
	}
	if err := g.members.StartAll(ctx); err != nil {
		return err
	}
	if err := g.writeBallast(ctx); err != nil {
		return err
	}
	g.pipeline, err = pipeline.Start(ctx, pipeline.Config{
		Options: txnClientOptions(g.bootstrap), Rate: inputRate, MaxBacklog: inputRate, Replicas: 1, Timeout: recoveryMax,
	})
	if err != nil {
		return err
	}
	defer g.pipeline.Close()
	if err := g.processAndCheck(ctx, seed, limit, g.runSteps); err != nil {
		return errors.Join(err, g.members.Sound(), g.saveHistory())
	}
	if err := errors.Join(g.checkApplications(ctx), g.cluster.Sound()); err != nil {
		return err
	}
	var topics []string
	for _, a := range apps {
		topics = append(topics, a.topic())
	}
	g.cluster = g.members
	return g.compareAndStop(ctx, topics...)
}

func newGrowth(r *run, apps []*application) *growth {
	for id := nodes.Count + 1; id <= founder; id++ {
		name := filepath.Join(r.dir, fmt.Sprint("node", id))
		r.cluster.Nodes = append(r.cluster.Nodes, &nodes.Node{
			ID: id, Host: "127.0.0.1", Data: name, Log: name + ".log", Moldau: r.moldau, Args: []string{"server", "--config", name + ".properties"},
		})
	}
	bootstrap := r.cluster.Address(founder) + "," + r.cluster.Address(1) // one of them is always a member
	r.load.Brokers = strings.Split(bootstrap, ",")
	members := *r.cluster
	members.Nodes = []*nodes.Node{r.cluster.Node(founder)}
	return &growth{txnRun: &txnRun{run: r, bootstrap: bootstrap}, members: &members, apps: apps}
}

// newTopic creates a topic with one replica, and returns a client that writes to it.
func (g *growth) newTopic(ctx context.Context, name string) (*kgo.Client, error) {
	cl, err := g.load.Client(kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return nil, err
	}
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, partitions, 1, nil, name); err != nil {
		cl.Close()
		return nil, fmt.Errorf("create %s: %w", name, err)
	}
	return cl, nil
}

func (g *growth) writeBallast(ctx context.Context) error {
	cl, err := g.newTopic(ctx, topic)
	if err != nil {
		return err
	}
	defer cl.Close()
	for range ballastRecords { // a batch each, so that a kill can leave part of a log
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Partition: p, Value: make([]byte, ballastRecordBytes)})
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}

func (g *growth) startApplications(ctx context.Context) error {
	for _, a := range g.apps {
		cl, err := g.newTopic(ctx, a.topic())
		if err != nil {
			return err
		}
		cl.Close()
		if err := a.start(g.run, g.members.Addresses()); err != nil {
			return fmt.Errorf("%s: %w", a.name, err)
		}
		g.started = append(g.started, a)
	}
	return nil
}

// healthy waits until all members are up. Once the topics are replicated, moldau cluster health must
// find no problem either; before, it reports the single replica of __consumer_offsets.
func (g *growth) healthy(ctx context.Context) error {
	if !g.replicated {
		return g.members.Await(ctx, "all nodes are up", g.members.Complete)
	}
	return g.members.Await(ctx, "the cluster is healthy", g.members.Well)
}

// recovered waits until the cluster is healthy, and new records pass through the pipeline and
// through every partition of every application.
func (g *growth) recovered(ctx context.Context) error {
	if err := g.healthy(ctx); err != nil {
		return err
	}
	probes := []func() error{g.pipeline.Probe()}
	for _, a := range g.started {
		a.forget()
		probes = append(probes, func() error { return a.hasAll(ctx) })
	}
	for begun := time.Now(); ; {
		probes = slices.DeleteFunc(probes, func(probe func() error) bool { return probe() == nil })
		if len(probes) == 0 {
			return nil
		}
		if time.Since(begun) > recoveryMax {
			return fmt.Errorf("a client has stalled for %v: %w", recoveryMax, probes[0]())
		}
		if err := pause(ctx, nodes.Poll); err != nil {
			return err
		}
	}
}

func (g *growth) checkApplications(ctx context.Context) error {
	var errs []error
	for _, a := range g.apps {
		if err := a.finish(); err != nil {
			return err
		}
		if err := g.readBack(ctx, a); err != nil {
			return fmt.Errorf("%s: %w", a.name, err)
		}
		note, err := g.judgeApplication(a, recoveryMax)
		fmt.Printf("%s: %s\n", a.name, note)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", a.name, err))
		}
	}
	return errors.Join(errs...)
}
