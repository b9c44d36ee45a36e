package quorum

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// The election timeout is 40 ticks, so that members rarely draw the same randomized timeout;
	// fewer ticks cause split votes. A node without a transport is never ticked.
	electionTicks  = 40
	heartbeatTicks = 4

	messageBytesMax  = 1 << 20
	applyBytesMax    = 4 << 20 // of committed entries in one Effects
	inflightMessages = 256
	inflightBytes    = 16 << 20 // sent to one member and not acknowledged
)

// Core is the Raft state machine of one voter: the library's RawNode, with its log in memory. It
// reads no clock and does no I/O. Proposals, messages and ticks go in. Effects comes out, and
// describes what must be persisted, sent and applied.
//
// The caller loops over Effects and Done, which correspond to the library's Ready and Advance. At
// most one Effects is outstanding. Core adds one rule to Raft: a member counts as the leader only
// once the no-op that opens its term is applied, so that it never acts on a state that lacks
// entries of earlier terms.
//
// Core holds every entry since the latest snapshot, until Compact releases them. It is owned by a
// Member, and is not safe for concurrent use.
type Core struct {
	raw     *raft.RawNode
	storage *raft.MemoryStorage
	log     raftLogger

	id      uint64
	leader  uint64 // the Raft id of the known leader, or 0
	term    uint64 // the current term
	applied uint64 // the last committed index that Effects has returned

	// leadingTerm is the term that this member leads, once Effects has returned that term's no-op
	// as committed, and 0 otherwise. Before that, entries of earlier terms may still be unapplied.
	leadingTerm uint64
	electedTerm uint64 // the term that this member has won, or 0 if it is not the leader

	changing bool // this leader has proposed a change of voters that is not applied yet

	snapshots []sentSnapshot
	ready     *raft.Ready // returned as Effects and not yet acknowledged by Done
}

// sentSnapshot is a snapshot in transit to a member. The transport does not report losses, so the
// snapshot counts as finished after an election timeout, and Raft then probes the member's
// position.
type sentSnapshot struct {
	to    uint64
	ticks int // remaining
}

// Stored is the state that a member reads from its disk.
type Stored struct {
	ID       uint64 // the Raft id under which the directory votes
	State    State
	Snapshot Position          // of the latest snapshot; zero if there is none
	Entries  []*raftpb.Entry   // the entries after the snapshot
	Applied  uint64            // the last applied index, at least that of the snapshot
	Conf     *raftpb.ConfState // the voters as of Applied
}

// State is Raft's hard state, which must survive a crash.
type State struct {
	Term   uint64
	Vote   uint64 // the Raft id that this member voted for in Term, or 0
	Commit uint64
}

// Position identifies a log entry.
type Position struct {
	Index, Term uint64
}

// Committed is a committed log entry.
type Committed struct {
	Position
	Kind byte
	Data []byte // without the kind
}

// Effects is the work that a Core needs done; Member.execute has the order. Done acknowledges it.
type Effects struct {
	// Entries must be made durable first. They replace any entries at or above the first index.
	Entries []*raftpb.Entry
	// State must be made durable after Entries. It is nil if it has not changed.
	State *State
	// Restore replaces the log and the applied state. It must be durable before State.
	Restore *raftpb.Snapshot
	// Messages must be sent after the writes above, except for earlyMessages. A MsgSnap does not
	// contain the snapshot's data yet.
	Messages []*raftpb.Message
	// Apply holds the committed entries to apply after that.
	Apply []Committed
	// Leading is the term that this member leads once Apply is applied, or 0.
	Leading uint64
	// Reads may each be served once their Index is applied.
	Reads []Read
}

// Read is the result of a read index request: the read is linearizable once Index is applied.
type Read struct {
	Number uint64 // the number passed to ReadIndex
	Index  uint64
	For    ids.NodeID // the learner that requested it, or NoNode for this member
}

// NewCore starts Raft from the stored state. nodeOf maps a Raft id to its node.id, for log
// messages.
func NewCore(stored Stored, logger *slog.Logger, nodeOf func(uint64) ids.NodeID) (*Core, error) {
	c := &Core{id: stored.ID, storage: raft.NewMemoryStorage(), applied: stored.Applied, log: raftLogger{logger: logger, nodeOf: nodeOf}}
	err := c.storage.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		ConfState: stored.Conf, Index: &stored.Snapshot.Index, Term: &stored.Snapshot.Term,
	}})
	if err != nil {
		return nil, fmt.Errorf("starting raft from its snapshot: %w", err)
	}
	if err := c.storage.Append(stored.Entries); err != nil {
		return nil, fmt.Errorf("starting raft from its entries: %w", err)
	}
	s := stored.State
	if err := c.storage.SetHardState(&raftpb.HardState{Term: &s.Term, Vote: &s.Vote, Commit: &s.Commit}); err != nil {
		return nil, fmt.Errorf("starting raft from its state: %w", err)
	}
	c.raw, err = raft.NewRawNode(&raft.Config{
		ID:                        c.id,
		ElectionTick:              electionTicks,
		HeartbeatTick:             heartbeatTicks,
		Storage:                   c.storage,
		Applied:                   stored.Applied,
		MaxSizePerMsg:             messageBytesMax,
		MaxCommittedSizePerReady:  applyBytesMax,
		MaxInflightMsgs:           inflightMessages,
		MaxInflightBytes:          inflightBytes,
		CheckQuorum:               true,
		PreVote:                   true,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    c.log,
	})
	if err != nil {
		return nil, fmt.Errorf("starting raft: %w", err)
	}
	return c, nil
}

// Campaign starts an election immediately.
func (c *Core) Campaign() error {
	if err := c.raw.Campaign(); err != nil {
		return fmt.Errorf("campaigning: %w", err)
	}
	return nil
}

// Tick advances Raft's clock by one tick, a fortieth of the election timeout.
func (c *Core) Tick() {
	c.raw.Tick()
	kept := c.snapshots[:0]
	for _, s := range c.snapshots {
		s.ticks--
		if s.ticks > 0 {
			kept = append(kept, s)
		} else {
			c.raw.ReportSnapshot(s.to, raft.SnapshotFinish)
		}
	}
	c.snapshots = kept
}

// Step processes a message from another member. An error means that the two logs contradict each
// other, so one of them has lost data, and this member must stop.
func (c *Core) Step(m *raftpb.Message) (err error) {
	switch m.GetType() {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgSnap,
		raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNow, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
	default:
		return nil // not a message that members exchange
	}
	if n := len(m.GetContext()); m.GetType() == raftpb.MsgHeartbeatResp && n != 0 && n != 8 {
		return nil // Raft would read past the end of the context
	}
	defer func() {
		switch broken := recover().(type) {
		case nil:
		case raftPanic:
			err = fmt.Errorf("%w: a message from %s conflicts with the local log: %s", ErrDamaged, c.log.name(m.GetFrom()), string(broken))
		default:
			panic(broken)
		}
	}()
	// The remaining errors come from late messages, for a finished read or from a removed member.
	_ = c.raw.Step(m)
	return nil
}

// Propose proposes an entry, which Effects returns once it is committed. The core retains data.
func (c *Core) Propose(data []byte) error { return proposalError(c.raw.Propose(data)) }

// ProposeChange proposes a change of voters.
func (c *Core) ProposeChange(cc *raftpb.ConfChangeV2) error {
	err := c.raw.ProposeConfChange(cc)
	c.changing = c.changing || err == nil
	return proposalError(err)
}

func proposalError(err error) error {
	if errors.Is(err, raft.ErrProposalDropped) {
		return ErrNotLeader
	}
	return err
}

// ReadIndex requests the index at which a read is linearizable. The result arrives in Effects, or
// never if messages are lost or the leader changes.
func (c *Core) ReadIndex(number uint64) {
	c.raw.ReadIndex(binary.BigEndian.AppendUint64(nil, number))
}

// ReadIndexFor is ReadIndex on behalf of a learner. Only the leader may call it.
func (c *Core) ReadIndexFor(node ids.NodeID, number uint64) {
	c.raw.ReadIndex(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, number), uint32(node)))
}

// readsOf decodes the contexts that ReadIndex and ReadIndexFor passed to Raft, and drops any
// others.
func readsOf(states []raft.ReadState) (reads []Read) {
	for _, s := range states {
		switch ctx := s.RequestCtx; len(ctx) {
		case 8:
			reads = append(reads, Read{Number: binary.BigEndian.Uint64(ctx), Index: s.Index, For: ids.NoNode})
		case 12:
			reads = append(reads, Read{Number: binary.BigEndian.Uint64(ctx), Index: s.Index, For: ids.NodeID(binary.BigEndian.Uint32(ctx[8:]))})
		}
	}
	return reads
}

// Effects returns the pending work; ok is false if there is none. Until Done is called, the core
// accepts only inputs, such as messages, ticks and proposals.
func (c *Core) Effects() (e Effects, ok bool) {
	if !c.raw.HasReady() {
		return Effects{}, false
	}
	rd := c.raw.Ready()
	c.ready = &rd
	c.updateRole()
	e.Entries = rd.Entries
	e.Messages = rd.Messages
	if !raft.IsEmptyHardState(rd.HardState) {
		e.State = &State{Term: rd.HardState.GetTerm(), Vote: rd.HardState.GetVote(), Commit: rd.HardState.GetCommit()}
	}
	if !raft.IsEmptySnap(rd.Snapshot) {
		e.Restore = rd.Snapshot
		c.applied = rd.Snapshot.GetMetadata().GetIndex()
	}
	e.Apply = make([]Committed, 0, len(rd.CommittedEntries))
	for _, entry := range rd.CommittedEntries {
		e.Apply = append(e.Apply, committedEntry(entry))
		c.applied = entry.GetIndex()
		if entry.GetTerm() == c.electedTerm {
			c.leadingTerm = c.electedTerm // the first entry of the term is its no-op
		}
	}
	e.Reads = readsOf(rd.ReadStates)
	for _, m := range rd.Messages {
		if m.GetType() == raftpb.MsgSnap {
			c.snapshots = append(c.snapshots, sentSnapshot{to: m.GetTo(), ticks: electionTicks})
		}
	}
	e.Leading = c.leadingTerm
	return e, true
}

// updateRole refreshes the cached leader and term. It compares terms rather than roles, because
// leadership may be lost and regained between two calls of Effects.
func (c *Core) updateRole() {
	s := c.raw.BasicStatus()
	c.leader = s.Lead
	c.term = s.HardState.GetTerm()
	elected := uint64(0)
	if s.RaftState == raft.StateLeader {
		elected = s.HardState.GetTerm()
	}
	if elected != c.electedTerm {
		c.electedTerm = elected
		c.leadingTerm = 0
		c.snapshots = nil
		c.changing = false
	}
}

// Done acknowledges that the outstanding Effects have been executed.
func (c *Core) Done() error {
	rd := c.ready
	c.ready = nil
	if !raft.IsEmptySnap(rd.Snapshot) {
		bare := proto.CloneOf(rd.Snapshot.GetMetadata())
		if err := c.storage.ApplySnapshot(&raftpb.Snapshot{Metadata: bare}); err != nil {
			return fmt.Errorf("storing a snapshot: %w", err)
		}
	}
	if err := c.storage.Append(rd.Entries); err != nil {
		return fmt.Errorf("storing entries: %w", err)
	}
	if !raft.IsEmptyHardState(rd.HardState) {
		if err := c.storage.SetHardState(rd.HardState); err != nil {
			return fmt.Errorf("storing the raft state: %w", err)
		}
	}
	for _, entry := range rd.CommittedEntries {
		if entry.GetType() != raftpb.EntryConfChangeV2 {
			continue
		}
		cc := new(raftpb.ConfChangeV2)
		if err := proto.Unmarshal(entry.GetData(), cc); err != nil {
			return fmt.Errorf("decoding the change of voters at entry %d: %w", entry.GetIndex(), err)
		}
		c.raw.ApplyConfChange(cc)
		c.changing = false
	}
	c.raw.Advance(*rd)
	return nil
}

// Leader returns the Raft id of the known leader, or 0.
func (c *Core) Leader() uint64 { return c.leader }

// match returns the last index that a member is known to have, or 0.
func (c *Core) match(id uint64) (last uint64) {
	c.raw.WithProgress(func(of uint64, _ raft.ProgressType, p tracker.Progress) {
		if of == id {
			last = p.Match
		}
	})
	return last
}

// has reports whether the durable log has the entry at p.
func (c *Core) has(p Position) bool {
	term, err := c.storage.Term(p.Index)
	return err == nil && term == p.Term
}

// Applied returns the position of the last committed entry that Effects has returned.
func (c *Core) Applied() (Position, error) {
	term, err := c.storage.Term(c.applied)
	if err != nil {
		return Position{}, fmt.Errorf("the term of entry %d: %w", c.applied, err)
	}
	return Position{Index: c.applied, Term: term}, nil
}

// Compact releases the entries up to p, which a snapshot now covers.
func (c *Core) Compact(p Position, conf *raftpb.ConfState) error {
	if _, err := c.storage.CreateSnapshot(p.Index, conf, nil); err != nil {
		return fmt.Errorf("recording the snapshot at %d: %w", p.Index, err)
	}
	if err := c.storage.Compact(p.Index); err != nil {
		return fmt.Errorf("compacting the entries up to %d: %w", p.Index, err)
	}
	return nil
}

// leaderEpoch converts a Raft term to the leader epoch of a record batch.
func leaderEpoch(term uint64) (ids.LeaderEpoch, error) {
	if term > math.MaxInt32 {
		return ids.NoLeaderEpoch, fmt.Errorf("term %d does not fit a leader epoch", term)
	}
	return ids.LeaderEpoch(term), nil
}
