package quorum

import (
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	presenceInterval = heartbeatTicks * tickInterval
	// presenceMax is how long a disk may take before the others are left to elect a member whose disk answers.
	presenceMax = 3 * time.Second
)

// Presence returns what tells the others that this member is there while Work waits for its disk (ADR 0023): of a leader a heartbeat for each
// of them, of a follower an answer to the leader's. It says nothing of entries and reads, so that none of it has to be durable. It is empty
// where Work has nothing to do.
func (m *Member) Presence() []Message {
	if m.core == nil || m.effects == nil && !m.core.raw.HasReady() {
		return nil
	}
	var all []Message
	for _, r := range m.core.presence(m.members.Conf) {
		if to := m.routeTo(r.GetTo()); to != ids.NoNode {
			all = append(all, Message{ClusterID: m.members.ClusterID, From: m.cfg.self(), To: to, Raft: r})
		}
	}
	return all
}

func (c *Core) presence(conf *raftpb.ConfState) []*raftpb.Message {
	s := c.raw.BasicStatus()
	say := func(kind raftpb.MessageType, to uint64) *raftpb.Message {
		return &raftpb.Message{Type: &kind, From: &c.id, To: &to, Term: s.HardState.Term}
	}
	if s.RaftState != raft.StateLeader {
		if s.RaftState != raft.StateFollower || s.Lead == 0 {
			return nil
		}
		return []*raftpb.Message{say(raftpb.MsgHeartbeatResp, s.Lead)}
	}
	var all []*raftpb.Message
	for _, voters := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()} {
		for _, to := range voters {
			if to != c.id {
				all = append(all, say(raftpb.MsgHeartbeat, to))
			}
		}
	}
	return all
}

// presence repeats what Member.Presence says for as long as the work takes.
//
// Goroutines: none but that of the timer.
type presence struct {
	send  func(Message)
	timer *time.Timer // runs during the work

	mu struct { // -> the transport's
		sync.Mutex
		said  []Message // nil while there is no work
		begun time.Time
	}
}

func newPresence(send func(Message)) *presence {
	p := &presence{send: send}
	p.timer = time.AfterFunc(presenceMax, p.repeat)
	p.timer.Stop()
	return p
}

func (p *presence) begin(said []Message) {
	p.mu.Lock()
	p.mu.said, p.mu.begun = said, time.Now()
	p.mu.Unlock()
	p.timer.Reset(presenceInterval)
}

// end returns how long the work took.
func (p *presence) end() time.Duration {
	p.timer.Stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.said = nil
	return time.Since(p.mu.begun)
}

func (p *presence) repeat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.said == nil || time.Since(p.mu.begun) > presenceMax {
		return
	}
	for _, m := range p.mu.said {
		p.send(m)
	}
	p.timer.Reset(presenceInterval)
}
