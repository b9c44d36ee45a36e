package slips

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	// electionDelay is how long the operator waits for a leader before an unclean election.
	electionDelay = 10 * time.Second
	// lastWords is how long after a node's exit its messages may arrive.
	lastWords = 100 * time.Millisecond
)

// repair starts all nodes, and waits until the cluster has settled and every partition takes writes.
func (o *operator) repair(ctx context.Context) error {
	o.Logf("operator: starts all nodes")
	if err := o.startAll(); err != nil {
		return err
	}
	if err := o.settle(ctx); err != nil {
		return err
	}
	if err := await(ctx, "confirming the configs", o.confirmConfigs); err != nil {
		return err
	}
	clear(o.doubtful)
	clear(o.absent)
	return await(ctx, "writing to every partition", func(ctx context.Context) error {
		if unacked := o.write(ctx, o.someRecords()); len(unacked) > 0 {
			return fmt.Errorf("%v acknowledges nothing", unacked[0].partition)
		}
		return nil
	})
}

// confirmConfigs does what health advises after a rollback, so that compaction runs in the next slip,
// and health fails only for another reason. No slip changes a config, so there is none to set again.
func (o *operator) confirmConfigs(ctx context.Context) error {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: wire.RollbackConfig, Op: kmsg.IncrementalAlterConfigOpDelete}},
	}}
	resp, err := req.RequestWith(ctx, o.at(brokers[0]))
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		err = errors.Join(err, admin.ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return err
}

// startAll starts the nodes that are down. Sometimes one crashes while the cluster repairs itself.
func (o *operator) startAll() error {
	clear(o.down)
	if err := o.supervise(); err != nil || o.rng.IntN(2) == 0 {
		return err
	}
	time.Sleep(time.Duration(1+o.rng.IntN(15)) * time.Millisecond << o.rng.IntN(9))
	node := pick(o.rng, o.layout.nodes())
	o.crash(node)
	if len(o.absent) > 0 {
		o.absent[node] = true
	}
	clear(o.down)
	return nil
}

// supervise starts the nodes that should run and do not.
func (o *operator) supervise() error {
	for _, id := range without(o.layout.nodes(), o.down) {
		if err := o.Machines.Start(id, o.settings(id)); err != nil {
			return err
		}
	}
	return nil
}

// settle keeps the nodes running that are not meant to be down, and waits until they are all in sync.
func (o *operator) settle(ctx context.Context) error {
	began := time.Now()
	return await(ctx, "the cluster settles", func(ctx context.Context) error {
		if err := o.supervise(); err != nil {
			return err
		}
		if err := o.refresh(ctx); err != nil {
			return err
		}
		if err := o.settleQuorum(ctx); err != nil {
			return err
		}
		err := o.checkInSync()
		if err != nil && time.Since(began) > electionDelay {
			err = errors.Join(err, o.electUncleanly(ctx))
		}
		return err
	})
}

// checkInSync requires each running replica to be in sync, and one of them to lead.
func (o *operator) checkInSync() error {
	for _, p := range o.topics {
		for _, id := range without(p.replicas, o.down) {
			if !slices.Contains(p.isr, id) || p.leader < 0 || o.down[p.leader] {
				return fmt.Errorf("%v has the leader %d, the replicas %v and the ISR %v", p, p.leader, p.replicas, p.isr)
			}
		}
	}
	return nil
}

// mayNeedElection reports whether the slip has left no replica that is known to be complete. A sole
// replica that was merely absent is.
func (o *operator) mayNeedElection(p partition) bool {
	intact := without(p.replicas, o.doubtful)
	if len(p.replicas) > 1 {
		intact = without(intact, o.absent)
	}
	return len(intact) == 0
}

// electUncleanly does what moldau partition leader --unclean --yes does, for the partitions that may need it.
func (o *operator) electUncleanly(ctx context.Context) error {
	var leaderless []admin.TopicPartition
	for _, p := range o.topics {
		if p.leader < 0 && o.mayNeedElection(p) {
			o.ledger.replaced(p.partitionID)
			leaderless = append(leaderless, admin.TopicPartition{Topic: p.topic, Partition: p.index})
		}
	}
	if len(leaderless) == 0 {
		return nil
	}
	o.Logf("operator: requests an unclean election for %v", leaderless)
	cl := o.client()
	defer cl.Close()
	plan, err := admin.PlanUncleanElections(ctx, cl, o.at(brokers[0]), leaderless)
	if err != nil {
		return err
	}
	return admin.ElectUncleanly(ctx, cl, plan, requestTimeout)
}

// settleQuorum requires each running controller to be a voter that has caught up. It adds those that
// have joined as observers.
func (o *operator) settleQuorum(ctx context.Context) error {
	broker := o.at(without(brokers, o.down)[0])
	q, err := admin.DescribeQuorumAt(ctx, broker)
	if err != nil {
		return fmt.Errorf("describing the quorum: %w", err)
	}
	for _, id := range without(o.layout.voters, o.down) {
		is := func(n admin.QuorumNode) bool { return n.ID == id }
		voter, observer := slices.IndexFunc(q.Voters, is), slices.IndexFunc(q.Observers, is)
		switch {
		case voter < 0 && observer >= 0:
			return errors.Join(fmt.Errorf("controller %d is an observer", id), o.addVoter(ctx, broker, q.Observers[observer]))
		case voter < 0:
			return fmt.Errorf("controller %d has not joined the quorum", id)
		case q.Voters[voter].LogEnd < q.HighWatermark || q.Voters[voter].HeardMs < o.halted.Add(lastWords).UnixMilli():
			return fmt.Errorf("voter %d has not caught up", id)
		}
	}
	return nil
}

func (o *operator) addVoter(ctx context.Context, broker kmsg.Requestor, observer admin.QuorumNode) error {
	o.Logf("operator: adds voter %d", observer.ID)
	_, address := o.Addresses(observer.ID)
	host, portText, addressErr := net.SplitHostPort(address)
	port, portErr := strconv.ParseUint(portText, 10, 16)
	directory, directoryErr := ids.ParseUUID(observer.DirectoryID)
	if err := errors.Join(addressErr, portErr, directoryErr); err != nil {
		return err
	}
	req := kmsg.NewPtrAddRaftVoterRequest()
	req.VoterID = observer.ID
	req.VoterDirectoryID = directory
	req.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: host, Port: uint16(port)}}
	req.TimeoutMillis = int32(requestTimeout.Milliseconds())
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	return admin.ResponseError(resp.ErrorCode, resp.ErrorMessage)
}
