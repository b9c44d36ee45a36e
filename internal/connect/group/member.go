package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/client/member"
	"github.com/moldau/moldau/internal/connect/store"
)

const (
	protocolType = "connect"
	protocolName = "moldau"
	// version changes when a member that ignores unknown fields would misread a claim or an assignment.
	version = 1
	// heartbeatInterval is also how long a member takes to notice a rebalance.
	heartbeatInterval = 300 * time.Millisecond
)

// An Assignment says what a member runs.
type Assignment struct {
	Version int        `json:"version"`
	Tasks   []store.ID `json:"tasks"`

	Generation int32 `json:"-"`
	// All is set for the leader alone: the tasks that it found, whether or not they are assigned yet.
	All []store.ID `json:"-"`
	// Leader reports whether this member made the assignments.
	Leader bool `json:"-"`
}

// Config describes a member.
type Config struct {
	// Client is the member's alone, so that heartbeats do not wait behind other requests.
	Client         *kgo.Client
	Group          string
	SessionTimeout time.Duration
	Logger         *slog.Logger

	// Tasks returns all tasks of the cluster. It is called when the member leads.
	Tasks func(ctx context.Context) []store.ID
	// Held returns the tasks that the member must claim: those last assigned and those still stopping.
	Held func() []store.ID
	// Assigned must not block. It gets an empty assignment, from another goroutine, when the member's
	// session may have expired, after which others may be given its tasks.
	Assigned func(Assignment)
}

// A Member is a worker's membership in the group.
type Member struct {
	cfg    Config
	rejoin chan struct{}

	// These belong to Run.
	group    *member.Member
	assigned int32       // the generation of the last assignment
	contact  time.Time   // when the last request was sent that has renewed the session
	lease    *time.Timer // fires when the session may have expired
}

// NewMember returns a member that has not joined yet.
func NewMember(cfg Config) *Member {
	m := &Member{cfg: cfg, rejoin: make(chan struct{}, 1), assigned: -1}
	m.group = member.New(member.Config{
		Client:            cfg.Client,
		Group:             cfg.Group,
		ProtocolType:      protocolType,
		ProtocolName:      protocolName,
		SessionTimeout:    cfg.SessionTimeout,
		HeartbeatInterval: min(heartbeatInterval, cfg.SessionTimeout/5),
	})
	m.lease = time.AfterFunc(time.Hour, func() {
		cfg.Logger.Warn("lost contact with the group's coordinator; stopping this worker's tasks, which others may take over")
		cfg.Assigned(Assignment{})
		m.Rejoin()
	})
	m.lease.Stop()
	return m
}

// Rejoin asks for a rebalance.
func (m *Member) Rejoin() {
	select {
	case m.rejoin <- struct{}{}:
	default:
	}
}

// Run takes part in the group until ctx ends, or returns why the coordinator rejects the member.
func (m *Member) Run(ctx context.Context) error {
	defer m.lease.Stop()
	for ctx.Err() == nil {
		err := m.join(ctx)
		if err == nil {
			err = m.group.Heartbeat(ctx, m.rejoin, m.renew)
		}
		if err := m.handle(ctx, err); err != nil {
			return fmt.Errorf("group %q: %w", m.cfg.Group, err)
		}
	}
	return nil
}

// handle acts on the error that has ended a generation. It returns an error if that is fatal.
func (m *Member) handle(ctx context.Context, err error) error {
	switch {
	case err == nil || ctx.Err() != nil || errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.MemberIDRequired):
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		return fmt.Errorf("%w; consumers or Java workers use this group, so stop them or set another group.id", err)
	case errors.Is(err, kerr.InvalidSessionTimeout):
		return fmt.Errorf("%w; set session.timeout.ms between the brokers' group.min.session.timeout.ms and group.max.session.timeout.ms", err)
	case errors.Is(err, kerr.GroupAuthorizationFailed), errors.Is(err, kerr.InvalidGroupID), errors.Is(err, errLaterVersion):
		return err
	case errors.Is(err, kerr.UnknownMemberID):
		m.lease.Stop()
		m.cfg.Assigned(Assignment{})
	default:
		m.cfg.Logger.Warn("cannot join the group of workers; retrying", "group", m.cfg.Group, "err", err)
		kclient.Sleep(ctx, heartbeatInterval)
	}
	return nil
}

var errLaterVersion = errors.New("its leader runs a later release, whose assignments this worker cannot read; upgrade this worker")

func (m *Member) join(ctx context.Context) error {
	select {
	case <-m.rejoin:
	default:
	}
	metadata, _ := json.Marshal(claim{Version: version, Generation: m.assigned, Tasks: m.cfg.Held()})

	// A rebalance that waits for a dead member lasts a session, during which the others' do not expire.
	if m.lease.Stop() {
		m.lease.Reset(2*m.cfg.SessionTimeout - time.Since(m.contact))
	}
	var all []store.ID
	joined, err := m.group.Join(ctx, metadata, func(members []kmsg.JoinGroupResponseMember) map[string][]byte {
		all = m.cfg.Tasks(ctx)
		return lead(all, members)
	})
	if err != nil {
		return err
	}
	a := Assignment{Generation: joined.Generation, All: all, Leader: joined.Leader}
	if err := json.Unmarshal(joined.Data, &a); err != nil {
		return err
	}
	if a.Version > version {
		return errLaterVersion
	}
	m.assigned = joined.Generation
	m.cfg.Assigned(a)
	m.renew(joined.RenewedAt) // a lease that has run out already takes the assignment back
	return nil
}

// renew extends the lease to one session after the time at which an accepted request was sent.
func (m *Member) renew(sent time.Time) {
	m.contact = sent
	m.lease.Reset(m.cfg.SessionTimeout - time.Since(sent))
}

// lead returns the encoded assignment of each member, by member ID.
func lead(tasks []store.ID, members []kmsg.JoinGroupResponseMember) map[string][]byte {
	claims := map[string]claim{}
	for _, m := range members {
		var c claim
		_ = json.Unmarshal(m.ProtocolMetadata, &c) // unreadable metadata claims nothing
		claims[m.MemberID] = c
	}
	assigned := assign(tasks, claims)
	plan := make(map[string][]byte, len(claims))
	for id := range claims {
		plan[id], _ = json.Marshal(Assignment{Version: version, Tasks: assigned[id]})
	}
	return plan
}

// Leave takes the worker out of the group, so that the others need not wait for its session to end.
// It is called after Run has returned.
func (m *Member) Leave(ctx context.Context) error {
	return m.group.Remove(ctx, m.group.ID())
}
