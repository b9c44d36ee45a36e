package link

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/link/copier"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// inquiryTimeout bounds the wait for one broker.
const inquiryTimeout = 5 * time.Second

// An inquiry asks a broker for the progress of its replicas.
type inquiry struct {
	Topics []ids.TopicID `json:"topics"`
	// Offset is that of the metadata which the broker must have applied.
	Offset ids.Offset `json:"offset"`
	// Abort has leaders first abort the open transactions of topics in LinkAborting.
	Abort bool `json:"abort,omitempty"`
	// Followers asks for the replicas that do not lead, too.
	Followers bool `json:"followers,omitempty"`
	// Cuts asks for progress.Reopened. It is by partition, for a single topic.
	Cuts []ids.Offset `json:"cuts,omitempty"`
}

// progress is the state of one replica.
type progress struct {
	copier.Key
	Node  ids.NodeID      `json:"node"`
	Epoch ids.LeaderEpoch `json:"epoch"`
	// Err is why the replica cannot serve as its partition's leader. The fields below are then unset.
	Err string `json:"error,omitempty"`

	Start     ids.Offset `json:"start"`
	StableEnd ids.Offset `json:"stable_end"`
	Committed ids.Offset `json:"committed"`
	End       ids.Offset `json:"end"`
	OpenTxns  int32      `json:"open_txns"`
	// Cleaned is the end of the records in favor of which compaction has removed others.
	Cleaned ids.Offset `json:"cleaned"`
	// Reopened has the producers whose transactions would be open after a cut. The first of those begins at ReopenedFrom.
	Reopened     []ids.ProducerID `json:"reopened,omitempty"`
	ReopenedFrom ids.Offset       `json:"reopened_from,omitempty"`

	Source copier.Observation `json:"source"`
}

// inquire serves an inquiry.
func (s *Service) inquire(ctx context.Context, asked inquiry) (all []progress, err error) {
	if s.cfg.Image().Offset < asked.Offset {
		if err := s.cfg.CatchUp(ctx); err != nil {
			return nil, fmt.Errorf("reading the metadata: %w", err)
		}
	}
	img := s.cfg.Image()
	runners := s.runners()
	for _, id := range asked.Topics {
		t, ok := img.TopicByID(id)
		if !ok {
			continue
		}
		for i, state := range t.Partitions {
			leads := state.Leader == s.cfg.Node
			if !leads && !(asked.Followers && slices.Contains(state.Replicas, s.cfg.Node)) {
				continue
			}
			p := progress{Key: copier.Key{Topic: id, Partition: int32(i)}, Node: s.cfg.Node, Epoch: state.LeaderEpoch, Source: copier.Unobserved()}
			if t.Link != nil && runners[t.Link.Link] != nil {
				p.Source = runners[t.Link.Link].copier.Observe(p.Key)
			}
			if err := s.readReplica(&p, leads, asked.Abort && t.Link != nil && t.Link.State == metadata.LinkAborting); err != nil {
				p.Err = causeOf(err)
			} else if i < len(asked.Cuts) && asked.Cuts[i] < p.End {
				s.readReopened(&p, asked.Cuts[i])
			}
			all = append(all, p)
		}
	}
	return all, nil
}

func (s *Service) readReplica(p *progress, leads, aborts bool) error {
	replica, err := s.cfg.Partition(p.Topic, p.Partition)
	switch {
	case err != nil:
		return err
	case leads && aborts:
		err = replica.AbortCopied(p.Epoch)
	case leads:
		err = replica.Leads(p.Epoch)
	}
	if err == nil {
		p.read(replica)
	}
	return err
}

func (s *Service) readReopened(p *progress, cut ids.Offset) {
	replica, err := s.cfg.Partition(p.Topic, p.Partition)
	if err == nil {
		p.Reopened, p.ReopenedFrom, err = replica.Log().OpenTxnsAt(cut)
	}
	if err != nil {
		p.Err = causeOf(err)
	}
}

// read takes the end last, so that equal offsets are no coincidence of an append in between.
func (p *progress) read(replica *partition.Partition) {
	l := replica.Log()
	p.Start = l.StartOffset()
	p.StableEnd = l.LastStableOffset()
	p.Committed = l.HighWatermark()
	for _, producer := range l.ActiveProducers() {
		if producer.InTxn() {
			p.OpenTxns++
		}
	}
	p.Cleaned = max(l.CleanedOffset(), l.Changes().MapEnd)
	p.End = l.EndOffset()
}

// gathered has what the brokers have answered to one inquiry.
type gathered struct {
	img      *metadata.Image
	replicas map[replicaKey]*progress
	failed   map[ids.NodeID]error
}

type replicaKey struct {
	copier.Key
	node ids.NodeID
}

// gather asks the brokers that lead partitions of the topics or, with asked.Followers, have replicas of them.
func (s *Service) gather(ctx context.Context, send SendFunc, asked inquiry) *gathered {
	g := &gathered{img: s.cfg.Image(), replicas: make(map[replicaKey]*progress), failed: make(map[ids.NodeID]error)}
	asked.Offset = g.img.Offset
	ctx, cancel := context.WithTimeout(ctx, inquiryTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex
	for node := range g.brokers(asked) {
		asking.Go(func() {
			resp, err := s.ask(ctx, send, node, request{Inquiry: &asked})
			mu.Lock()
			defer mu.Unlock()
			g.failed[node] = err
			for i := range resp.Progress {
				g.replicas[replicaKey{Key: resp.Progress[i].Key, node: node}] = &resp.Progress[i]
			}
		})
	}
	asking.Wait()
	return g
}

func (g *gathered) brokers(asked inquiry) map[ids.NodeID]bool {
	nodes := make(map[ids.NodeID]bool)
	for t := range topicsOf(g.img, asked.Topics) {
		for _, p := range t.Partitions {
			nodes[p.Leader] = true
			if asked.Followers {
				for _, node := range slices.Concat(p.ISR, p.ELR) {
					nodes[node] = true
				}
			}
		}
	}
	delete(nodes, ids.NoNode)
	return nodes
}

// replica returns the progress of a broker's replica of a partition of t, which is a topic of g.img.
func (g *gathered) replica(t *metadata.Topic, number int, node ids.NodeID) (*progress, error) {
	p := g.replicas[replicaKey{Key: copier.Key{Topic: t.ID, Partition: int32(number)}, node: node}]
	switch {
	case node == ids.NoNode:
		return nil, fmt.Errorf("partition %d has no leader here; run moldau cluster health", number)
	case g.failed[node] != nil:
		return nil, fmt.Errorf("partition %d: %w", number, g.failed[node])
	case p == nil || p.Epoch != t.Partitions[number].LeaderEpoch:
		return nil, fmt.Errorf("the leader of partition %d is changing", number)
	case p.Err != "":
		return nil, fmt.Errorf("partition %d on broker %d: %s", number, node, p.Err)
	}
	return p, nil
}

// leader is replica for the partition's leader.
func (g *gathered) leader(t *metadata.Topic, number int) (*progress, error) {
	return g.replica(t, number, t.Partitions[number].Leader)
}

// leaders returns the progress of all leaders of t, by partition.
func (g *gathered) leaders(t *metadata.Topic) (all []*progress, err error) {
	all = make([]*progress, len(t.Partitions))
	for i := range all {
		if all[i], err = g.leader(t, i); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// settled is leaders, but fails unless each has committed all that it has.
func (g *gathered) settled(t *metadata.Topic) ([]*progress, error) {
	all, err := g.leaders(t)
	for _, p := range all {
		if p.Committed < p.End {
			return nil, fmt.Errorf("partition %d waits for its in-sync replicas; run moldau cluster health", p.Partition)
		}
	}
	return all, err
}
