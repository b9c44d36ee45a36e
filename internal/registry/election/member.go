package election

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	// protocolType differs from Confluent's, so the brokers keep the two out of each other's group.
	protocolType = "moldau-registry"
	protocolName = "v1"
	// HeartbeatInterval is also how long a member takes to notice a rebalance.
	HeartbeatInterval = 200 * time.Millisecond
	leaveTimeout      = time.Second
)

// Config describes a member.
type Config struct {
	Client         []kgo.Opt
	Group          string
	URL            string // where other members reach this one
	SessionTimeout time.Duration
	Logger         *slog.Logger
}

// A Writer is the member that the group has chosen. It is also every member's assignment.
type Writer struct {
	URL      string `json:"url"` // "" while none is known
	MemberID string `json:"member"`
}

// A claim is a member's metadata.
type claim struct {
	URL string `json:"url"`
	// Wrote is the last generation in which the member was the writer, or -1.
	Wrote int32 `json:"wrote"`
}

// A Member is an instance's membership in the group.
type Member struct {
	cfg    Config
	client *kgo.Client

	// These belong to Run.
	id         string
	generation int32
	wrote      int32

	mu      sync.Mutex
	writer  Writer
	term    context.Context
	endTerm context.CancelFunc
}

// NewMember returns a member that has not joined yet. The caller must call Run.
func NewMember(cfg Config) (*Member, error) {
	// The client id is the one thing that the brokers report about a member during a rebalance.
	client, err := kgo.NewClient(append(slices.Clip(cfg.Client), kgo.ClientID(cfg.URL))...)
	if err != nil {
		return nil, err
	}
	m := &Member{cfg: cfg, client: client, wrote: -1}
	m.term, m.endTerm = context.WithCancel(context.Background())
	return m, nil
}

// Writer returns the last known writer, and a context that ends when there is another.
func (m *Member) Writer() (Writer, context.Context) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.writer, m.term
}

// Is reports whether w is this instance. Another one with the same URL cannot be forwarded to, so
// it counts too.
func (m *Member) Is(w Writer) bool { return w.URL == m.cfg.URL }

func (m *Member) setWriter(w Writer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w.URL != m.writer.URL {
		m.endTerm()
		m.term, m.endTerm = context.WithCancel(context.Background())
		if w.URL != "" {
			m.cfg.Logger.Info("the registry has a new writer", "writer", w.URL, "self", m.Is(w))
		}
	}
	m.writer = w
}

// Run takes part in the group until ctx ends, or returns why the coordinator rejects the member.
func (m *Member) Run(ctx context.Context) error {
	defer m.client.Close()
	defer m.setWriter(Writer{})
	err := m.handle(ctx, m.survey(ctx))
	for err == nil && ctx.Err() == nil {
		if err = m.join(ctx); err == nil {
			err = m.stay(ctx)
		}
		err = m.handle(ctx, err)
	}
	if m.id != "" {
		ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
		defer cancel()
		m.remove(ctx, m.id)
	}
	if err != nil {
		return fmt.Errorf("group %q: %w", m.cfg.Group, err)
	}
	return nil
}

// handle acts on why a generation has ended for the member, and returns an error if that is for good.
func (m *Member) handle(ctx context.Context, err error) error {
	switch {
	case err == nil || ctx.Err() != nil || errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.MemberIDRequired):
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		return errors.New("a Confluent Schema Registry or consumers use this group; stop them first, or give this registry another group and another topic")
	case errors.Is(err, kerr.InvalidSessionTimeout):
		return fmt.Errorf("%w; set --session-timeout between the brokers' group.min.session.timeout.ms and group.max.session.timeout.ms", err)
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("%w; the registry's user needs Read on it", err)
	case errors.Is(err, kerr.InvalidGroupID):
		return err
	case errors.Is(err, kerr.UnknownMemberID):
		m.id, m.wrote = "", -1
		m.setWriter(Writer{})
	default:
		m.cfg.Logger.Warn("cannot join the registry's group; retrying", "group", m.cfg.Group, "err", err)
		kclient.Sleep(ctx, HeartbeatInterval)
	}
	return nil
}

func (m *Member) join(ctx context.Context) error {
	defer m.keepSweeping(ctx)()
	metadata, _ := json.Marshal(claim{m.cfg.URL, m.wrote})
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.MemberID, req.ProtocolType = m.cfg.Group, m.id, protocolType
	// Members rejoin at once, so a rebalance need not wait longer for one than its session lasts.
	req.SessionTimeoutMillis = int32(m.cfg.SessionTimeout.Milliseconds())
	req.RebalanceTimeoutMillis = req.SessionTimeoutMillis
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: protocolName, Metadata: metadata}}
	resp, err := req.RequestWith(ctx, m.client)
	if err != nil {
		return err
	}
	if err = kerr.ErrorForCode(resp.ErrorCode); err == nil || errors.Is(err, kerr.MemberIDRequired) {
		m.id, m.generation = resp.MemberID, resp.Generation
	}
	if err != nil {
		return err
	}
	return m.sync(ctx, resp.Members)
}

// sync learns the writer. Only the group's leader is given the members.
func (m *Member) sync(ctx context.Context, members []kmsg.JoinGroupResponseMember) error {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group, req.Generation, req.MemberID = m.cfg.Group, m.generation, m.id
	req.ProtocolType, req.Protocol = new(protocolType), new(protocolName)
	assignment, _ := json.Marshal(m.choose(members))
	for _, member := range members {
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: assignment})
	}
	resp, err := req.RequestWith(ctx, m.client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	var w Writer
	if err := json.Unmarshal(resp.MemberAssignment, &w); err != nil {
		return err
	}
	if m.wrote = -1; w.MemberID == m.id {
		m.wrote = m.generation
	}
	m.setWriter(w)
	return nil
}

// choose keeps the latest writer if it is still a member, and else picks this member.
func (m *Member) choose(members []kmsg.JoinGroupResponseMember) Writer {
	chosen, wrote := Writer{m.cfg.URL, m.id}, m.wrote
	for _, member := range members {
		var c claim
		if json.Unmarshal(member.ProtocolMetadata, &c) == nil && c.Wrote > wrote {
			chosen, wrote = Writer{c.URL, member.MemberID}, c.Wrote
		}
	}
	return chosen
}

// stay sends heartbeats until the member must rejoin.
func (m *Member) stay(ctx context.Context) error {
	for kclient.Sleep(ctx, HeartbeatInterval) {
		req := kmsg.NewPtrHeartbeatRequest()
		req.Group, req.Generation, req.MemberID = m.cfg.Group, m.generation, m.id
		attempt, cancel := context.WithTimeout(ctx, m.cfg.SessionTimeout/2)
		resp, err := req.RequestWith(attempt, m.client)
		cancel()
		if err != nil {
			continue
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil && !kerr.IsRetriable(err) {
			return err
		}
	}
	return nil
}
