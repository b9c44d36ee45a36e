package quorum

import (
	"sync"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	keepAliveInterval = heartbeatTicks * tickInterval
	// keepAliveMax is how long a write may take before the keep-alives stop, so that the others can
	// elect a leader with a working disk.
	keepAliveMax = 3 * time.Second
)

// KeepAlives returns the messages to repeat while Work waits for the disk, so that a slow disk does
// not cause an election (ADR 0023). A leader sends heartbeats, and a follower sends heartbeat
// responses. They carry nothing about entries or reads, so they need no durable state. The result
// is empty if Work has nothing to do.
func (m *Member) KeepAlives() []Message {
	if m.core == nil || m.effects == nil && !m.core.raw.HasReady() {
		return nil
	}
	return m.keepAliveMessages()
}

func (m *Member) keepAliveMessages() []Message {
	var all []Message
	for _, r := range m.core.keepAlives(m.members.Conf) {
		if to := m.routeTo(r.GetTo()); to != ids.NoNode {
			all = append(all, Message{ClusterID: m.members.ClusterID, From: m.cfg.self(), To: to, Raft: r})
		}
	}
	return all
}

func (c *Core) keepAlives(conf *raftpb.ConfState) []*raftpb.Message {
	s := c.raw.BasicStatus()
	message := func(kind raftpb.MessageType, to uint64) *raftpb.Message {
		return &raftpb.Message{Type: &kind, From: &c.id, To: &to, Term: s.HardState.Term}
	}
	if s.RaftState != raft.StateLeader {
		if s.RaftState != raft.StateFollower || s.Lead == 0 {
			return nil
		}
		return []*raftpb.Message{message(raftpb.MsgHeartbeatResp, s.Lead)}
	}
	var all []*raftpb.Message
	for _, voters := range [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()} {
		for _, to := range voters {
			if to != c.id {
				all = append(all, message(raftpb.MsgHeartbeat, to))
			}
		}
	}
	return all
}

// keepAliveSender repeats the messages of Member.KeepAlives from a timer, while the node's
// goroutine is blocked in Work.
type keepAliveSender struct {
	send  func(Message)
	timer *time.Timer // runs between begin and end

	mu struct { // acquired before the transport's locks
		sync.Mutex
		messages []Message // nil outside begin and end
		begun    time.Time
	}
}

func newKeepAliveSender(send func(Message)) *keepAliveSender {
	p := &keepAliveSender{send: send}
	p.timer = time.AfterFunc(keepAliveMax, p.repeat)
	p.timer.Stop()
	return p
}

func (p *keepAliveSender) begin(messages []Message) {
	p.mu.Lock()
	p.mu.messages = messages
	p.mu.begun = time.Now()
	p.mu.Unlock()
	p.timer.Reset(keepAliveInterval)
}

// end stops the keep-alives, and returns the time since begin.
func (p *keepAliveSender) end() time.Duration {
	p.timer.Stop()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.messages = nil
	return time.Since(p.mu.begun)
}

func (p *keepAliveSender) repeat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.messages == nil || time.Since(p.mu.begun) > keepAliveMax {
		return
	}
	for _, m := range p.mu.messages {
		p.send(m)
	}
	p.timer.Reset(keepAliveInterval)
}
