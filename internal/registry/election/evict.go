package election

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	probeTimeout = time.Second
	// sweepInterval is how long a rebalance may take before the member looks for dead ones that hold it up.
	sweepInterval = 500 * time.Millisecond
)

// survey removes the members that a crash has left behind. If no other remains, this one is the writer
// at once, although the brokers delay the first rebalance of an empty group by seconds.
func (m *Member) survey(ctx context.Context) error {
	remaining, err := m.sweep(ctx, true)
	if err == nil && remaining == 0 {
		m.wrote = 0
		m.setWriter(Writer{URL: m.cfg.URL})
	}
	return err
}

// keepSweeping sweeps again and again until the returned function is called.
func (m *Member) keepSweeping(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var sweeping sync.WaitGroup
	sweeping.Go(func() {
		for kclient.Sleep(ctx, sweepInterval) {
			_, _ = m.sweep(ctx, false) // the join reports the same errors
		}
	})
	return func() {
		cancel()
		sweeping.Wait()
	}
}

// sweep removes the members that are Gone, and counts the others. Before the first join, a member with
// this one's URL is its predecessor.
func (m *Member) sweep(ctx context.Context, first bool) (remaining int, err error) {
	var group kmsg.DescribeGroupsResponseGroup
	err = kclient.Retry(ctx, kclient.Transient, func() error {
		resp, err := (&kmsg.DescribeGroupsRequest{Groups: []string{m.cfg.Group}}).RequestWith(ctx, m.client)
		if err != nil || len(resp.Groups) != 1 {
			return cmp.Or(err, errors.New("the coordinator did not describe the group"))
		}
		group = resp.Groups[0]
		return kerr.ErrorForCode(group.ErrorCode)
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return 0, err
	}
	if len(group.Members) > 0 && group.ProtocolType != protocolType {
		return 0, kerr.InconsistentGroupProtocol
	}
	for _, other := range group.Members {
		if own := other.ClientID == m.cfg.URL; own && first || !own && Gone(probe(ctx, other.ClientID)) {
			m.remove(ctx, other.MemberID)
		} else {
			remaining++
		}
	}
	return remaining, nil
}

func probe(ctx context.Context, address string) error {
	u, err := url.Parse(address)
	if err != nil {
		return err
	}
	conn, err := sockets.DialWithin(probeTimeout)(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
	if err != nil {
		return err
	}
	return conn.Close()
}

// Gone reports whether err says that nothing listens at an address. A timeout does not.
func Gone(err error) bool {
	e, ok := errors.AsType[*net.OpError](err)
	return ok && e.Op == "dial" && !e.Timeout() && !errors.Is(err, context.Canceled)
}

// Evict removes a writer that is Gone from the group, which then chooses another. If it is alive after
// all, it joins again.
func (m *Member) Evict(ctx context.Context, w Writer, cause error) {
	m.mu.Lock()
	first := m.writer == w && w.MemberID != ""
	if first {
		m.writer.MemberID = ""
	}
	m.mu.Unlock()
	if first {
		m.cfg.Logger.Warn("cannot connect to the writer; removing it from the group; if it runs, check its advertised URL", "writer", w.URL, "err", cause)
		m.remove(ctx, w.MemberID)
	}
}

// remove takes a member out of the group. If that fails, the member's session expires instead.
func (m *Member) remove(ctx context.Context, id string) {
	if err := m.group.Remove(ctx, id); err != nil {
		m.cfg.Logger.Debug("cannot remove a member from the registry's group", "member", id, "err", err)
	}
}
