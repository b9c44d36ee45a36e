package handler

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// serveBackup serves a request that has a command for the backup, and reports whether it has one.
// The command runs until it is done or the client disconnects.
func (h *Handlers) serveBackup(x *server.Exchange, req *kmsg.AlterReplicaLogDirsRequest) bool {
	cmd, err := backupapi.CommandField.Get(&req.UnknownTags)
	a := h.access(x)
	switch {
	case err != nil:
		err = fmt.Errorf("%w: %w", err, kerr.InvalidRequest)
	case cmd == nil:
		return false
	case len(req.Dirs) > 0:
		err = fmt.Errorf("a command for the backup cannot be combined with moves: %w", kerr.InvalidRequest)
	default:
		err = a.checkBackup(cmd)
	}
	if err != nil {
		replyBackup(x, backupapi.Outcome{ErrorCode: code(err), Message: *message(err)})
		return true
	}
	ctx := x.DeferWhileConnected()
	go func() {
		before := h.Image()
		outcome, err := h.Backup(ctx, *cmd)
		if err != nil {
			outcome = backupapi.Outcome{ErrorCode: code(err), Message: *message(err)}
		}
		if a != nil {
			newTopicMask(a, cmd.As, before, h.Image()).apply(&outcome)
		}
		replyBackup(x, outcome)
	}()
	return true
}

func replyBackup(x *server.Exchange, outcome backupapi.Outcome) {
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	backupapi.OutcomeField.Set(&resp.UnknownTags, outcome)
	reply(x, resp)
}

// checkBackup is check for a command for the backup.
func (a *access) checkBackup(cmd *backupapi.Command) error {
	switch cmd.Op {
	case backupapi.OpStatus, backupapi.OpList:
		return a.checkCluster(acl.Describe)
	case backupapi.OpNow, backupapi.OpVerify:
		return a.checkCluster(acl.Alter)
	case backupapi.OpRestoreTopic:
		if err := a.checkCluster(acl.Alter); err != nil {
			return err
		}
		// Otherwise the caller could read any topic under a name of their own.
		if err := a.check(acl.Read, acl.Topic, cmd.Topic); err != nil {
			return err
		}
		return a.checkCreate(cmp.Or(cmd.As, cmd.Topic))
	}
	return fmt.Errorf("this broker's release has no backup operation %q: %w", cmd.Op, kerr.InvalidRequest)
}

// backupChanges lists the commands that write, for the audit log.
func backupChanges(req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, add func(change)) {
	cmd, _ := backupapi.CommandField.Get(&req.UnknownTags)
	outcome, _ := backupapi.OutcomeField.Get(&resp.UnknownTags)
	if cmd == nil || outcome == nil {
		return
	}
	var d details
	addPoint := func(p backupapi.Point) { d.addf("point=%d, time=%s", p.Number, p.Time.UTC().Format(time.RFC3339Nano)) }
	switch {
	case cmd.Op == backupapi.OpNow:
		for _, p := range outcome.Points {
			addPoint(p)
		}
		add(change{operation: "back-up", resource: "cluster", detail: d.String(), code: outcome.ErrorCode})
	case cmd.Op == backupapi.OpRestoreTopic && !cmd.DryRun:
		d.addf("from=%s", cmd.Topic)
		if outcome.Restored != nil {
			addPoint(outcome.Restored.Point)
		}
		add(change{operation: "restore", resource: "topic:" + cmp.Or(cmd.As, cmd.Topic), detail: d.String(), code: outcome.ErrorCode})
	}
}
