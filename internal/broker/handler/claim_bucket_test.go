package handler

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
)

func TestClaimBucketNeedsAlterAndIsAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		var events bytes.Buffer // complete once the log is closed
		b.handlers.Audit = audit.New(slog.New(slog.NewJSONHandler(&events, nil)), 1)
		var calls atomic.Int32
		b.handlers.ClaimBucket = func(context.Context, bucketclaim.Command) (bucketclaim.Preview, error) {
			calls.Add(1)
			return bucketclaim.Preview{URL: "s3://b", State: bucketclaim.OtherCluster, Owner: "other"}, nil
		}
		c := b.dial()
		defer c.close()
		send := func(cmd bucketclaim.Command) *bucketclaim.Outcome {
			req := &kmsg.AlterReplicaLogDirsRequest{Version: 2}
			bucketclaim.CommandField.Set(&req.UnknownTags, cmd)
			outcome, err := bucketclaim.OutcomeField.Get(&ask[*kmsg.AlterReplicaLogDirsResponse](c, req).UnknownTags)
			if outcome == nil {
				t.Fatalf("no outcome: %v", err)
			}
			return outcome
		}
		for _, cmd := range []bucketclaim.Command{{}, {Claim: true}} {
			wantCode(t, "without a right", send(cmd).ErrorCode, kerr.ClusterAuthorizationFailed)
		}
		if calls.Load() != 0 {
			t.Fatal("a denied request has reached the bucket")
		}
		b.grantOnCluster(acl.Alter)
		for _, cmd := range []bucketclaim.Command{{}, {Claim: true}} {
			if outcome := send(cmd); outcome.ErrorCode != 0 || outcome.Preview.Owner != "other" {
				t.Errorf("%+v: %+v", cmd, outcome)
			}
		}
		b.handlers.Audit.Close()
		if want := "url=s3://b, was=other-cluster, owner=other"; strings.Count(events.String(), want) != 1 {
			t.Errorf("want %q once in %s", want, &events)
		}
	})
}
