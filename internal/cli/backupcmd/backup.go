package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// BucketFlags are the flags that name a backup without a cluster. They can be added to several commands.
type BucketFlags interface {
	Add(*cobra.Command)
	// Given reports whether the command has any of them.
	Given(*cobra.Command) bool
	// With opens the bucket for the duration of use.
	With(env *command.Env, use func(b *bucket.Bucket, url string) error) error
}

// NewCommand returns the command moldau backup.
func NewCommand(env *command.Env, from BucketFlags) *cobra.Command {
	cmd := command.Group("backup", "Show, list, take and verify the restore points of a cluster",
		backupStatus(env), backupList(env, from), backupNow(env), backupVerify(env, from))
	cmd.Long = `Show, list, take and verify the restore points of a cluster whose brokers have backup.enable=true.

moldau topic restore brings back one topic, and moldau restore a whole cluster. See docs/operate/backup.md.`
	return cmd
}

// send has the bootstrap broker carry out a command, and shows doing meanwhile. Commands that move data
// take as long as they need, unless the user has given --timeout.
func send(ctx context.Context, brokers *remote.Brokers, cmd backupapi.Command, doing string) (backupapi.Outcome, error) {
	client, err := brokers.Dial(ctx)
	if err != nil {
		return backupapi.Outcome{}, err
	}
	defer client.Close()
	if cmd.Op == backupapi.OpStatus || cmd.Op == backupapi.OpList || brokers.Flags.Changed("timeout") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, brokers.Timeout)
		defer cancel()
	}
	bar := brokers.Env.NewProgressBar()
	defer bar.Close()
	bar.Set(0, 0, doing)
	if cmd.Op == backupapi.OpNow {
		defer explainWait(ctx, brokers, bar)()
	}
	outcome, err := admin.SendBackupCommand(ctx, client.SeedBrokers()[0], cmd)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no response within %v while %s; moldau doctor may know why, or wait longer with --timeout", brokers.Timeout, doing)
	}
	return outcome, err
}

// addTimeFlag adds --at. meaning starts its help text.
func addTimeFlag(cmd *cobra.Command, value *string, meaning string) {
	cmd.Flags().StringVar(value, "at", "", meaning+": 2026-01-31T12:00:00Z, a local time, or -15m")
	_ = cmd.RegisterFlagCompletionFunc("at", cobra.NoFileCompletions)
}

// timeText formats a time so that --at with it selects that point.
func timeText(t time.Time) string { return display.TimeText(t.UnixMilli()) }

func pointText(p backupapi.Point) string { return fmt.Sprintf("%d of %s", p.Number, timeText(p.Time)) }

// omissionText explains the reason of a backupapi.Omitted.
func omissionText(reason string) string {
	switch reason {
	case string(bucket.OptedOut):
		return "backup.enable=false"
	case string(bucket.NoKey):
		return "secret, and there is no key"
	}
	return reason
}

func omittedTexts(all []backupapi.Omitted) (texts []string) {
	for _, o := range all {
		texts = append(texts, fmt.Sprintf("%s (%s)", o.Topic, omissionText(o.Reason)))
	}
	return texts
}
