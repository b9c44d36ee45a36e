package whole

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// disturbTiered causes one fault.
func (w *tieredWorld) disturbTiered(faults context.Context) {
	cl := w.client(w.operator)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(faults, time.Second)
	defer cancel()
	t := pick(w.rng, w.model.liveTopics()...)
	p, err := describe(ctx, cl, t)
	if err != nil || p.Leader < 0 {
		return
	}
	leader := w.nodes[p.Leader-1]
	lasting := between(w.rng, time.Second, 9*time.Second)
	kinds := 12
	if w.unclean && t.replicas == 2 {
		kinds = 16
	}
	switch w.rng.IntN(kinds) {
	case 0, 1:
		w.disturb()
	case 2, 3:
		w.bucket.fail(w.drawBucketFault(), lasting, w.brokers()...)
	case 4:
		w.bucket.fail(w.drawBucketFault(), lasting, leader)
	case 5, 6:
		w.ambush(faults, leader, lasting)
	case 7:
		w.trace.add("operator: asks for another leader of %s: %v", t.name, lead(ctx, cl, t, pick(w.rng, p.Replicas...)))
	case 8, 9:
		w.move(ctx, cl, partitionName{topic: t.name}, t.replicas)
	case 10:
		w.wipe(cl, leader)
	default:
		w.strand(faults, leader, p.Replicas)
	}
}

// strand lets a leader upload without its followers, and then leaves only them.
func (w *tieredWorld) strand(faults context.Context, leader *node, replicas []int32) {
	var followers []*node
	for _, id := range replicas {
		if n := w.nodes[id-1]; n != leader {
			followers = append(followers, n)
		}
	}
	w.trace.add("the followers of %s are killed: %v", leader.host, replicas)
	w.kill(followers...)
	sleep(faults, between(w.rng, 2*time.Second, 5*time.Second))
	lasting := between(w.rng, 6*time.Second, 10*time.Second)
	if w.rng.IntN(2) == 0 {
		w.ambush(faults, leader, lasting)
	} else {
		w.trace.add("%s is killed", leader.host)
		w.kill(leader)
		w.startAfter(leader, lasting)
	}
	for _, n := range followers {
		w.startAfter(n, 2*time.Second)
	}
}

// wipe replaces a broker's disk, once the controller relies on other replicas. Before that, a crash of
// those would call for an unclean election in any topic.
func (w *tieredWorld) wipe(cl *kgo.Client, n *node) {
	if w.awaitWhole(3*time.Second) != nil {
		return
	}
	w.trace.add("%s is killed to replace its disk", n.host)
	w.kill(n)
	defer w.startAfter(n, between(w.rng, 0, 3*time.Second))
	if eventually(2*time.Second, "leaving the ISR", func(ctx context.Context) error { return checkDispensable(ctx, cl, n) }) != nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if n.life == nil { // the timer of an earlier fault may have started it
		w.trace.add("%s gets an empty disk", n.host)
		w.coverage.count(coveredWipes)
		n.mem = vfs.NewMem()
	}
}

// checkDispensable requires two other in-sync replicas in every partition that has three replicas.
func checkDispensable(ctx context.Context, cl *kgo.Client, n *node) error {
	topics, err := admin.FetchTopics(ctx, cl, nil)
	for _, t := range topics {
		for _, p := range t.Partitions {
			if len(p.Replicas) >= 3 && (len(p.ISR) < 2 || slices.Contains(p.ISR, int32(n.id))) {
				return fmt.Errorf("%s has the ISR %v", admin.TopicName(t), p.ISR)
			}
		}
	}
	return err
}

func (w *world) awaitWhole(limit time.Duration) error {
	return eventually(limit, "replication", func(context.Context) error {
		if !w.isWhole() {
			return errors.New("a node is down, or a replica is out of sync")
		}
		return nil
	})
}

// move assigns a partition to count random brokers.
func (w *bucketWorld) move(ctx context.Context, cl *kgo.Client, p partitionName, count int16) {
	var replicas []int32
	for _, i := range w.rng.Perm(len(w.brokers()))[:count] {
		replicas = append(replicas, int32(i+1))
	}
	err := assign(ctx, cl, p, replicas)
	w.trace.add("operator: moves %v to %v: %v", p, replicas, err)
	if err == nil {
		w.coverage.count(coveredMoves)
	}
}

func assign(ctx context.Context, cl *kgo.Client, p partitionName, replicas []int32) error {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(p.topic, p.number, replicas)
	assigned, err := kadm.NewClient(cl).AlterPartitionAssignments(ctx, req)
	if err != nil {
		return err
	}
	return assigned.Error()
}

// lead asks for a replica to become the leader. It returns nil only if that leads already.
func lead(ctx context.Context, cl *kgo.Client, t *tieredTopic, id int32) error {
	p, err := describe(ctx, cl, t)
	if err != nil || p.Leader == id {
		return err
	}
	if len(p.Replicas) != int(t.replicas) || !slices.Contains(p.Replicas, id) {
		return fmt.Errorf("%s is being moved", t.name)
	}
	others := slices.DeleteFunc(p.Replicas, func(other int32) bool { return other == id })
	if err := assign(ctx, cl, partitionName{topic: t.name}, append([]int32{id}, others...)); err != nil {
		return err
	}
	var partitions kadm.TopicsSet
	partitions.Add(t.name, 0)
	_, err = kadm.NewClient(cl).ElectLeaders(ctx, kadm.ElectPreferredReplica, partitions)
	return errors.Join(err, fmt.Errorf("node %d has led %s so far", p.Leader, t.name))
}

// electUncleanly gives every topic without a leader the best replica that is up, and counts the eras.
func (w *tieredWorld) electUncleanly(background context.Context) {
	cl := w.client(w.operator, kgo.RequestRetries(0))
	defer cl.Close()
	leaderless := map[*tieredTopic]int32{} // the leader epoch in which an election was last requested
	for background.Err() == nil {
		sleep(background, time.Second)
		ctx, cancel := context.WithTimeout(background, 2*time.Second)
		for _, t := range w.model.liveTopics() {
			p, err := describe(ctx, cl, t)
			if err == nil && p.Leader < 0 && w.elect(ctx, cl, t) {
				leaderless[t] = max(leaderless[t], p.LeaderEpoch)
				p, err = describe(ctx, cl, t)
			}
			if err == nil && p.Leader >= 0 && t.era.Load()%2 == 1 && p.LeaderEpoch > leaderless[t] {
				t.eraEpoch.Store(leaderless[t] + 1)
				w.trace.add("operator: %s begins era %d under node %d", t.name, t.era.Add(1), p.Leader)
			}
			if t.contested.Load() && t.era.Load()%2 == 0 && w.allKnowEra(ctx, cl, t) {
				t.contested.Store(false)
			}
		}
		cancel()
	}
}

// allKnowEra reports whether every broker that serves has learned of a topic's last unclean election.
func (w *tieredWorld) allKnowEra(ctx context.Context, cl *kgo.Client, t *tieredTopic) bool {
	return !slices.ContainsFunc(w.brokers(), func(n *node) bool {
		if !w.serves(n) {
			return false
		}
		p, err := describe(ctx, cl.SeedBrokers()[n.id-1], t)
		return err != nil || p.LeaderEpoch < t.eraEpoch.Load()
	})
}

// elect does what moldau partition leader --unclean does, and reports whether it has sent a request.
func (w *tieredWorld) elect(ctx context.Context, cl *kgo.Client, t *tieredTopic) bool {
	// The plan comes with an error if a broker does not respond.
	plan, _ := admin.PlanUncleanElections(ctx, cl, cl, []admin.TopicPartition{{Topic: t.name}})
	if len(plan) == 0 || plan[0].Leader < 0 {
		return false
	}
	t.era.Or(1)
	t.contested.Store(true)
	err := admin.ElectUncleanly(ctx, cl, plan, time.Second)
	w.trace.add("operator: elects node %d for %s uncleanly: %v", plan[0].Leader, t.name, err)
	if plan[0].Elected {
		w.coverage.count(coveredElections)
	}
	return true
}
