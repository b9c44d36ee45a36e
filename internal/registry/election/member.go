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
	"github.com/moldau/moldau/internal/client/member"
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

	// These belong to Run, but any goroutine may remove a member from the group.
	group *member.Member
	wrote int32 // see claim.Wrote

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
	m.group = member.New(member.Config{
		Client:            client,
		Group:             cfg.Group,
		ProtocolType:      protocolType,
		ProtocolName:      protocolName,
		SessionTimeout:    cfg.SessionTimeout,
		HeartbeatInterval: HeartbeatInterval,
	})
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
		err = m.join(ctx)
		if err == nil {
			err = m.group.Heartbeat(ctx, nil, nil)
		}
		err = m.handle(ctx, err)
	}
	leaving, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	m.remove(leaving, m.group.ID())
	if err != nil {
		return fmt.Errorf("group %q: %w", m.cfg.Group, err)
	}
	return nil
}

// handle acts on the error that has ended a generation. It returns an error if that is fatal.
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
		m.wrote = -1
		m.setWriter(Writer{})
	default:
		m.cfg.Logger.Warn("cannot join the registry's group; retrying", "group", m.cfg.Group, "err", err)
		kclient.Sleep(ctx, HeartbeatInterval)
	}
	return nil
}

// join takes part in one rebalance, and learns the writer from it.
func (m *Member) join(ctx context.Context) error {
	defer m.keepSweeping(ctx)()
	metadata, _ := json.Marshal(claim{URL: m.cfg.URL, Wrote: m.wrote})
	joined, err := m.group.Join(ctx, metadata, m.lead)
	if err != nil {
		return err
	}
	var w Writer
	if err := json.Unmarshal(joined.Data, &w); err != nil {
		return err
	}
	m.wrote = -1
	if w.MemberID == m.group.ID() {
		m.wrote = joined.Generation
	}
	m.setWriter(w)
	return nil
}

// lead assigns the same writer to all members.
func (m *Member) lead(members []kmsg.JoinGroupResponseMember) map[string][]byte {
	writer, _ := json.Marshal(m.choose(members))
	plan := make(map[string][]byte, len(members))
	for _, other := range members {
		plan[other.MemberID] = writer
	}
	return plan
}

// choose keeps the latest writer if it is still a member, and otherwise picks this member.
func (m *Member) choose(members []kmsg.JoinGroupResponseMember) Writer {
	chosen := Writer{URL: m.cfg.URL, MemberID: m.group.ID()}
	latest := m.wrote
	for _, other := range members {
		var c claim
		if json.Unmarshal(other.ProtocolMetadata, &c) == nil && c.Wrote > latest {
			chosen = Writer{URL: c.URL, MemberID: other.MemberID}
			latest = c.Wrote
		}
	}
	return chosen
}
