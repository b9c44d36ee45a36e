package handler

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func backupRequest(cmd backupapi.Command) *kmsg.AlterReplicaLogDirsRequest {
	req := &kmsg.AlterReplicaLogDirsRequest{Version: 2}
	backupapi.CommandField.Set(&req.UnknownTags, cmd)
	return req
}

func (c *client) backup(cmd backupapi.Command) *backupapi.Outcome {
	c.t.Helper()
	outcome, err := backupapi.OutcomeField.Get(&ask[*kmsg.AlterReplicaLogDirsResponse](c, backupRequest(cmd)).UnknownTags)
	if outcome == nil {
		c.t.Fatalf("no outcome: %v", err)
	}
	return outcome
}

func (b *broker) grantOnCluster(op acl.Operation) {
	rule := allowTopic(op, acl.ClusterName)
	rule.Resource = acl.Cluster
	b.apply(&metadata.ACLRecord{Rule: rule})
}

func TestBackupCommandsNeedRightsAndAreAudited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		var events bytes.Buffer // complete once the log is closed
		b.handlers.Audit = audit.New(slog.New(slog.NewJSONHandler(&events, nil)), 1)
		b.handlers.Backup = func(context.Context, backupapi.Command) (backupapi.Outcome, error) {
			return backupapi.Outcome{Points: []backupapi.Point{{Number: 8}}, Restored: &backupapi.Restore{Point: backupapi.Point{Number: 7}}}, nil
		}
		c := b.dial()
		defer c.close()
		want := func(code *kerr.Error, cmds ...backupapi.Command) {
			t.Helper()
			for _, cmd := range cmds {
				wantCode(t, string(cmd.Op), c.backup(cmd).ErrorCode, code)
			}
		}
		reads := []backupapi.Command{{Op: backupapi.OpStatus}, {Op: backupapi.OpList}}
		works := []backupapi.Command{{Op: backupapi.OpNow}, {Op: backupapi.OpVerify}}
		restore := backupapi.Command{Op: backupapi.OpRestoreTopic, Topic: "old", As: "new"}
		preview := restore
		preview.DryRun = true

		want(kerr.ClusterAuthorizationFailed, reads...)
		b.grantOnCluster(acl.Describe)
		denials := b.handlers.Denials()
		want(nil, reads...)
		if b.handlers.Denials() != denials {
			t.Error("a permitted command was audited as denied")
		}
		want(kerr.ClusterAuthorizationFailed, append(works, restore)...)
		b.grantOnCluster(acl.Alter)
		want(nil, works...)
		want(kerr.InvalidRequest, backupapi.Command{Op: "later"})

		b.grant(acl.Create, "new")
		b.grant(acl.Read, "new")
		want(kerr.TopicAuthorizationFailed, restore, preview)
		b.grant(acl.Read, "old")
		want(kerr.TopicAuthorizationFailed, backupapi.Command{Op: backupapi.OpRestoreTopic, Topic: "old"})
		want(nil, restore, preview)

		b.handlers.Audit.Close()
		for _, detail := range []string{"from=old, point=7,", "point=8,"} {
			if strings.Count(events.String(), detail) != 1 {
				t.Errorf("want %q once in %s", detail, &events)
			}
		}
	})
}

func TestBackupOutcomesHideTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startSecured(t)
		defer b.stop()
		b.grantOnCluster(acl.Describe)
		b.grant(acl.Describe, "pay.open")
		b.apply(&metadata.BackupTopicRecord{Topic: metadata.BackupTopic{ID: ids.TopicID{9}, Name: "secret-1"}})
		const text = `pay.open-0, secret-1-12 and "secret-1" fail, as does secret-1.`
		omitted := []backupapi.Omitted{{Topic: "secret.omitted"}, {Topic: "pay.open"}}
		b.handlers.Backup = func(_ context.Context, cmd backupapi.Command) (backupapi.Outcome, error) {
			if cmd.Op == backupapi.OpList {
				return backupapi.Outcome{}, errors.New(text)
			}
			return backupapi.Outcome{
				Status: &backupapi.Status{
					Problem: text, Omitted: omitted, Deleted: []string{"secret.deleted"}, Purging: []string{"secret.purged"},
					Borrowing: []backupapi.Borrowing{{Topic: "secret.restored"}},
				},
				Verified: &backupapi.Verification{Omitted: omitted, Problems: []string{text}, Notes: []string{"secret.omitted is empty"}},
				Restored: &backupapi.Restore{Notes: []string{text}},
			}, nil
		}
		c := b.dial()
		defer c.close()
		outcome := c.backup(backupapi.Command{Op: backupapi.OpStatus})
		if encoded, _ := json.Marshal(outcome); bytes.Contains(encoded, []byte("secret")) || len(outcome.Status.Omitted) != 1 {
			t.Errorf("got %s", encoded)
		}
		const want = `pay.open-0, [hidden]-12 and "[hidden]" fail, as does [hidden].`
		if got := c.backup(backupapi.Command{Op: backupapi.OpList}).Message; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestABackupCommandEndsWhenItsClientLeaves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		begun, ended := make(chan struct{}), make(chan struct{})
		b.handlers.Backup = func(ctx context.Context, _ backupapi.Command) (backupapi.Outcome, error) {
			close(begun)
			<-ctx.Done()
			close(ended)
			return backupapi.Outcome{}, ctx.Err()
		}
		c := b.dial()
		c.send(backupRequest(backupapi.Command{Op: backupapi.OpVerify}))
		<-begun
		c.close()
		<-ended
	})
}
