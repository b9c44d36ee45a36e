package member

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
)

// A coordinator returns prepared responses in order. A nil response is a broken connection.
type coordinator struct {
	responses []kmsg.Response
	requests  []kmsg.Request
}

func (c *coordinator) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp := c.responses[len(c.requests)]
	c.requests = append(c.requests, req)
	if resp == nil {
		return nil, io.EOF
	}
	return resp, nil
}

func newMember(responses ...kmsg.Response) (*Member, *coordinator) {
	c := &coordinator{responses: responses}
	return New(Config{Client: c, Group: "g", SessionTimeout: time.Minute, HeartbeatInterval: time.Second}), c
}

func TestJoinKeepsTheIDUntilItIsUnknown(t *testing.T) {
	m, c := newMember(
		&kmsg.JoinGroupResponse{ErrorCode: kerr.MemberIDRequired.Code, MemberID: "a"},
		&kmsg.JoinGroupResponse{MemberID: "a", LeaderID: "a", Generation: 7},
		&kmsg.SyncGroupResponse{MemberAssignment: []byte("work")},
		&kmsg.JoinGroupResponse{MemberID: "a", LeaderID: "b", Generation: 8},
		&kmsg.SyncGroupResponse{ErrorCode: kerr.UnknownMemberID.Code},
	)
	assign := func([]kmsg.JoinGroupResponseMember) map[string][]byte { return map[string][]byte{"a": []byte("work")} }
	if _, err := m.Join(t.Context(), nil, assign); !errors.Is(err, kerr.MemberIDRequired) || m.ID() != "a" {
		t.Fatalf("first join: ID %q, %v", m.ID(), err)
	}
	a, err := m.Join(t.Context(), nil, assign)
	if err != nil || !a.Leader || a.Generation != 7 || string(a.Data) != "work" {
		t.Fatalf("as the leader: %+v, %v", a, err)
	}
	if sync := c.requests[2].(*kmsg.SyncGroupRequest); sync.MemberID != "a" || sync.Generation != 7 || len(sync.GroupAssignment) != 1 {
		t.Errorf("the leader sent %+v", sync)
	}
	if _, err := m.Join(t.Context(), nil, assign); !errors.Is(err, kerr.UnknownMemberID) || m.ID() != "" {
		t.Errorf("as an unknown member: ID %q, %v", m.ID(), err)
	}
	if sync := c.requests[4].(*kmsg.SyncGroupRequest); len(sync.GroupAssignment) != 0 {
		t.Errorf("a follower sent %+v", sync)
	}
}

func TestOnlyAcceptedHeartbeatsRenewTheSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, _ := newMember(
			&kmsg.HeartbeatResponse{},
			nil,
			&kmsg.HeartbeatResponse{ErrorCode: kerr.NotCoordinator.Code},
			&kmsg.HeartbeatResponse{ErrorCode: kerr.RebalanceInProgress.Code},
			&kmsg.HeartbeatResponse{ErrorCode: kerr.IllegalGeneration.Code},
		)
		renewals := 0
		for _, want := range []error{kerr.RebalanceInProgress, kerr.IllegalGeneration} {
			err := m.Heartbeat(t.Context(), nil, func(time.Time) { renewals++ })
			if !errors.Is(err, want) || renewals != 2 {
				t.Errorf("got %v after %d renewals, want %v after 2", err, renewals, want)
			}
		}
	})
}
