//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/pipeline"
)

const (
	processors = 3
	inputRate  = 200 // records per second
)

// A disturbance is what happens to the brokers of a txnRun. killing ends when its time is over.
type disturbance func(ctx, killing context.Context) error

// txnRun is a read-process-write pipeline whose brokers and processors are killed.
type txnRun struct {
	*run
	pipeline  *pipeline.Pipeline
	bootstrap string // the seed brokers of the pipeline and its processors

	// Owned by the goroutine that kills brokers. A coordinator counts if it was chosen as one.
	brokerKills, txnCoordinatorKills, groupCoordinatorKills, clusterKills int
}

// transactions runs the pipeline while brokers and processors are killed for d, checks it, and prints
// the counts.
func (s *stage) transactions(ctx context.Context, seed uint64, d time.Duration) error {
	r := &txnRun{run: s.newRun(seed)}
	r.bootstrap = r.cluster.Addresses()
	tearDown, err := r.setUp(func(need) bool { return false })
	if err != nil {
		return err
	}
	defer tearDown()
	defer r.cluster.KillAll()
	if err := r.cluster.StartAll(ctx); err != nil {
		return err
	}
	r.pipeline, err = pipeline.Start(ctx, pipeline.Config{Options: txnClientOptions(r.bootstrap), Rate: inputRate, Timeout: recoveryMax})
	if err != nil {
		return err
	}
	defer r.pipeline.Close()
	if err := r.processAndCheck(ctx, seed, d, r.killBrokers); err != nil {
		return errors.Join(err, r.cluster.Sound(), r.saveHistory())
	}
	return r.compareAndStop(ctx)
}

// compareAndStop compares the replicas before it stops the nodes, because coordinators write on their
// own when sessions and transactions time out, and a shutdown could come between such a write and
// its replication.
func (r *txnRun) compareAndStop(ctx context.Context, moreTopics ...string) error {
	var replicas string
	if err := r.cluster.Await(ctx, "the replicas are equal", func(context.Context) (err error) {
		replicas, err = compareReplicas(r.dir, moreTopics...)
		return err
	}); err != nil {
		return err
	}
	fmt.Println("replicas:", replicas)
	return errors.Join(r.cluster.StopAll(), r.cluster.Sound())
}

// processAndCheck runs the processors, and kills them until disturb returns, but for at most d.
func (r *txnRun) processAndCheck(ctx context.Context, seed uint64, d time.Duration, disturb disturbance) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	killing, stopKilling := context.WithTimeout(ctx, d)
	defer stopKilling()
	running, stopRunning := context.WithCancel(ctx)
	var supervisors sync.WaitGroup
	stopProcessors := func() {
		stopRunning()
		supervisors.Wait()
	}
	defer stopProcessors()
	var kills [processors]int
	for i := range processors {
		supervisors.Go(func() {
			var err error
			if kills[i], err = r.supervise(running, killing, i, rand.New(rand.NewPCG(seed, uint64(1+i)))); err != nil {
				fail(err)
			}
		})
	}
	if err := disturb(ctx, killing); err != nil {
		return errors.Join(err, context.Cause(ctx))
	}
	stopKilling()
	verdict, err := r.pipeline.Finish(ctx, stopProcessors)
	fmt.Println("kills of the processors:", kills)
	if verdict != nil {
		fmt.Println("history:", verdict)
	}
	return errors.Join(err, context.Cause(ctx))
}

// killBrokers kills and restarts brokers until killing ends. It does not wait for the pipeline to
// recover between kills, but fails if new input has not come through for recoveryMax.
func (r *txnRun) killBrokers(ctx, killing context.Context) error {
	probe, probed := r.pipeline.Probe(), time.Now()
	for pause(killing, between(r.rng, time.Second, 4*time.Second)) == nil {
		if err := probe(); err == nil {
			probe, probed = r.pipeline.Probe(), time.Now()
		} else if time.Since(probed) > recoveryMax {
			return fmt.Errorf("the pipeline has stalled for %v: %w", recoveryMax, err)
		}
		victims := r.victims(ctx)
		for _, n := range victims {
			r.say("killing node %d", n.ID)
			if n.Ended() {
				return fmt.Errorf("node %d exited by itself; see %s", n.ID, n.Log)
			}
			n.Kill()
		}
		if err := pause(ctx, between(r.rng, 0, 2*time.Second)); err != nil {
			return err
		}
		for _, n := range victims {
			if err := n.Start(); err != nil {
				return err
			}
		}
		if err := r.cluster.Await(ctx, "all nodes are up", r.cluster.Complete); err != nil {
			return err
		}
	}
	fmt.Printf("kills: %d of one broker (%d aimed at a transaction coordinator, %d at the group coordinator), %d of all brokers\n",
		r.brokerKills, r.txnCoordinatorKills, r.groupCoordinatorKills, r.clusterKills)
	return r.cluster.Await(ctx, "the cluster is healthy", r.cluster.Well)
}

// victims chooses the nodes to kill next, and counts them.
func (r *txnRun) victims(ctx context.Context) []*nodes.Node {
	choice := r.rng.IntN(10)
	if choice == 0 {
		r.clusterKills++
		return r.cluster.Nodes
	}
	r.brokerKills++
	id := 1 + r.rng.Int32N(nodes.Count)
	switch {
	case choice <= 4:
		if found, ok := r.coordinator(ctx, (*kadm.Client).FindTxnCoordinators, transactionalID(r.rng.IntN(processors))); ok {
			id = found
			r.txnCoordinatorKills++
		}
	case choice <= 7:
		if found, ok := r.coordinator(ctx, (*kadm.Client).FindGroupCoordinators, pipeline.Group); ok {
			id = found
			r.groupCoordinatorKills++
		}
	}
	return []*nodes.Node{r.cluster.Node(id)}
}

// coordinator returns the node that coordinates key, and false if there is none at the moment.
func (r *txnRun) coordinator(ctx context.Context, find func(*kadm.Client, context.Context, ...string) kadm.FindCoordinatorResponses, key string) (int32, bool) {
	cl, err := r.load.Client()
	if err != nil {
		return 0, false
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	found := find(kadm.NewClient(cl), ctx, key)[key]
	return found.NodeID, found.Err == nil && found.NodeID > 0
}

func (r *txnRun) saveHistory() error {
	text, err := json.MarshalIndent(r.pipeline.History(), "", " ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.dir, "history.json"), text, 0o644)
}
