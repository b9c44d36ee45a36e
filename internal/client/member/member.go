package member

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Config describes a member and its group.
type Config struct {
	// Client should be the member's alone, so that heartbeats do not wait behind other requests.
	Client kmsg.Requestor
	Group  string
	// The coordinator rejects a member whose protocol differs from that of the other members.
	ProtocolType, ProtocolName string
	// SessionTimeout is also the rebalance timeout: members rejoin at once, so a rebalance need not
	// wait for one longer than its session lasts.
	SessionTimeout time.Duration
	// HeartbeatInterval is also how long a member takes to notice a rebalance.
	HeartbeatInterval time.Duration
}

// A Member holds the member ID and the generation that the coordinator has given to one process.
//
// The ID is kept from one generation to the next. If the coordinator responds with UNKNOWN_MEMBER_ID,
// the ID is dropped and the next Join starts as a new member. The caller gets that error, and must
// assume that its assignment has already gone to others.
//
// A Member belongs to one goroutine, but any goroutine may call Remove.
type Member struct {
	cfg        Config
	id         string
	generation int32
}

// New returns a member that has not joined yet.
func New(cfg Config) *Member { return &Member{cfg: cfg, generation: -1} }

// ID returns the member ID, or "" if the coordinator has not assigned one.
func (m *Member) ID() string { return m.id }

// An AssignFunc is called on the group's leader. It gets the metadata of all members, and returns
// their assignments by member ID.
type AssignFunc func(members []kmsg.JoinGroupResponseMember) map[string][]byte

// An Assignment is the outcome of a rebalance for one member.
type Assignment struct {
	Generation int32
	// Leader reports whether this member has computed the assignments.
	Leader bool
	Data   []byte
	// RenewedAt is when the SyncGroup request was sent. The session began no earlier.
	RenewedAt time.Time
}

// Join takes part in one rebalance. After MEMBER_ID_REQUIRED or REBALANCE_IN_PROGRESS, the caller
// should call it again at once.
func (m *Member) Join(ctx context.Context, metadata []byte, assign AssignFunc) (Assignment, error) {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group = m.cfg.Group
	req.MemberID = m.id
	req.SessionTimeoutMillis = int32(m.cfg.SessionTimeout.Milliseconds())
	req.RebalanceTimeoutMillis = req.SessionTimeoutMillis
	req.ProtocolType = m.cfg.ProtocolType
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: m.cfg.ProtocolName, Metadata: metadata}}
	resp, err := req.RequestWith(ctx, m.cfg.Client)
	if err != nil {
		return Assignment{}, err
	}
	err = m.checkCode(resp.ErrorCode)
	if errors.Is(err, kerr.MemberIDRequired) {
		m.id = resp.MemberID
	}
	if err != nil {
		return Assignment{}, err
	}
	m.id = resp.MemberID
	m.generation = resp.Generation
	return m.sync(ctx, resp, assign)
}

func (m *Member) sync(ctx context.Context, joined *kmsg.JoinGroupResponse, assign AssignFunc) (Assignment, error) {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group = m.cfg.Group
	req.Generation = m.generation
	req.MemberID = m.id
	req.ProtocolType = new(m.cfg.ProtocolType)
	req.Protocol = new(m.cfg.ProtocolName)
	leader := joined.LeaderID == m.id
	if leader {
		for id, data := range assign(joined.Members) {
			req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: id, MemberAssignment: data})
		}
	}
	sent := time.Now()
	resp, err := req.RequestWith(ctx, m.cfg.Client)
	if err != nil {
		return Assignment{}, err
	}
	if err := m.checkCode(resp.ErrorCode); err != nil {
		return Assignment{}, err
	}
	return Assignment{Generation: m.generation, Leader: leader, Data: resp.MemberAssignment, RenewedAt: sent}, nil
}

// Heartbeat sends heartbeats until the member must join again, and returns the coordinator's error.
// It returns nil if ctx ends or rejoin receives. Network errors and retriable errors are ignored.
//
// Each time the coordinator renews the session, renewed is called with the time at which the request
// was sent. Both rejoin and renewed may be nil.
func (m *Member) Heartbeat(ctx context.Context, rejoin <-chan struct{}, renewed func(sent time.Time)) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-rejoin:
			return nil
		case <-time.After(m.cfg.HeartbeatInterval):
		}
		sent := time.Now()
		resp, err := m.sendHeartbeat(ctx)
		if err != nil {
			continue
		}
		err = m.checkCode(resp.ErrorCode)
		if renewed != nil && (err == nil || errors.Is(err, kerr.RebalanceInProgress)) {
			renewed(sent)
		}
		if err != nil && !kerr.IsRetriable(err) {
			return err
		}
	}
}

// sendHeartbeat gives up after half a session, which leaves time for another attempt.
func (m *Member) sendHeartbeat(ctx context.Context) (*kmsg.HeartbeatResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.SessionTimeout/2)
	defer cancel()
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group = m.cfg.Group
	req.Generation = m.generation
	req.MemberID = m.id
	return req.RequestWith(ctx, m.cfg.Client)
}

// checkCode returns the error for a response's code, and drops an ID that the coordinator rejects.
func (m *Member) checkCode(code int16) error {
	if code == kerr.UnknownMemberID.Code {
		m.id = ""
	}
	return kerr.ErrorForCode(code)
}

// Remove takes a member out of the group, so that the others need not wait for its session to expire.
// The ID may be that of this member or of another. If it is "", Remove does nothing.
func (m *Member) Remove(ctx context.Context, id string) error {
	if id == "" {
		return nil
	}
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group = m.cfg.Group
	req.MemberID = id
	req.Members = []kmsg.LeaveGroupRequestMember{{MemberID: id}}
	resp, err := req.RequestWith(ctx, m.cfg.Client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}
