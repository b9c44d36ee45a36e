package backupcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

const restoreTopicHelp = `Create a topic from the cluster's backup, with the records, offsets and configs of a restore point. The name must be
free, so use --as for a topic that still exists. The offsets of groups are not restored.

The topic is served at once, as a tiered topic. With --download, one that was not tiered stays so, and is served
once its replicas have downloaded it.

The command first shows what it would do, and asks on a terminal. See docs/operate/backup.md.`

// topicRestore is one run of topic restore.
type topicRestore struct {
	env     *command.Env
	brokers remote.Brokers
	output  command.OutputFlag
	request backupapi.Command
	at      string
	yes     bool
}

// restoreResult is topic restore -o json.
type restoreResult struct {
	DryRun bool `json:"dry_run"`
	*backupapi.Restore
}

// NewRestoreTopicCommand returns the command moldau topic restore.
func NewRestoreTopicCommand(env *command.Env) *cobra.Command {
	r := &topicRestore{env: env, brokers: remote.Brokers{Env: env}, request: backupapi.Command{Op: backupapi.OpRestoreTopic}}
	cmd := &cobra.Command{
		Use:     "restore NAME",
		Short:   "Bring a topic back from the backup",
		Long:    restoreTopicHelp,
		Example: "  moldau topic restore orders\n  moldau topic restore orders --at 2026-01-31T12:00:00Z --as orders-before",
		Args:    command.Args(1, 1, "one topic"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) (err error) {
			r.request.Topic = args[0]
			if r.request.At, err = command.RestoreTimeFlag(cmd, r.at); err != nil {
				return err
			}
			return r.run(cmd.Context())
		}),
	}
	r.brokers.Add(cmd)
	r.output.Add(cmd, "text", "json")
	cmd.ValidArgsFunction = command.FirstArgument(r.brokers.CompleteTopics)
	addTimeFlag(cmd, &r.at, "use the last point up to this time, instead of the newest that has the topic")
	cmd.Flags().StringVar(&r.request.As, "as", "", "the name of the new topic")
	cmd.Flags().BoolVar(&r.request.Download, "download", false, "download a topic that was not tiered, instead of tiering it")
	cmd.Flags().BoolVar(&r.request.DryRun, "dry-run", false, "only show what would be restored")
	cmd.Flags().BoolVarP(&r.yes, "yes", "y", false, "do not ask for confirmation on a terminal")
	return cmd
}

func (r *topicRestore) run(ctx context.Context) error {
	preview := r.request
	preview.DryRun = true
	outcome, err := send(ctx, &r.brokers, preview, "reading the restore point")
	if err != nil {
		return err
	}
	w := r.env.Stdout
	if r.output.JSON() {
		w = r.env.Stderr
	}
	r.printPreview(w, outcome.Restored)
	if r.request.DryRun {
		fmt.Fprintln(w, "Dry run: nothing was changed.")
	} else {
		if outcome, err = r.restore(ctx, outcome.Restored.Point); err != nil {
			return err
		}
		fmt.Fprintf(w, "Restored topic %s.\n", display.SafeText(outcome.Restored.Topics[0].Name))
	}
	if r.output.JSON() {
		return display.PrintJSON(r.env.Stdout, restoreResult{DryRun: r.request.DryRun, Restore: outcome.Restored})
	}
	return nil
}

// restore uses the point that was shown, even if a newer one has been taken since.
func (r *topicRestore) restore(ctx context.Context, shown backupapi.Point) (backupapi.Outcome, error) {
	if !r.yes {
		if err := r.env.Confirm(ctx, "Restore the topic?"); err != nil {
			return backupapi.Outcome{}, err
		}
	}
	request := r.request
	request.At = shown.Time
	return send(ctx, &r.brokers, request, "restoring the topic")
}

func (r *topicRestore) printPreview(w io.Writer, preview *backupapi.Restore) {
	t := preview.Topics[0]
	fmt.Fprintf(w, "Restore point %s has topic %s: %s, %s.\n",
		pointText(preview.Point), display.SafeText(r.request.Topic), prose.Count(t.Partitions, "partition"), prose.Bytes(t.Bytes))
	served := "tiered, and served at once"
	if t.Downloads {
		served = "served once its replicas have downloaded it"
	}
	fmt.Fprintf(w, "Topic %s will be %s.\n", display.SafeText(t.Name), served)
	for _, note := range preview.Notes {
		fmt.Fprintln(w, display.SafeText(note))
	}
}
