package nodecmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

const restoreHelp = `Prepare a new cluster, of any size, from a backup. Run it for each controller, with the flags of its moldau server
command and empty directories, and then start all nodes. Broker-only nodes need nothing. The first run prepares the
bucket. Later runs, and one after an interruption, reuse that.

If remote.storage.url is the URL of --from, the new cluster takes the bucket over, which is refused while the old one
runs. Otherwise it must be empty, and the backup is only read. Users and encrypted topics need backup.key.file.

The command first shows what it would do, and asks on a terminal. See docs/operate/backup.md.`

// clusterRestore is one run of moldau restore.
type clusterRestore struct {
	env     *command.Env
	rt      Runtime
	output  command.OutputFlag
	options broker.RestoreOptions
	yes     bool
}

// restoreResult is what restore -o json prints.
type restoreResult struct {
	DryRun bool `json:"dry_run"`
	backupapi.Restore
}

// NewRestoreCommand returns the command moldau restore.
func NewRestoreCommand(env *command.Env, rt Runtime) *cobra.Command {
	r := &clusterRestore{env: env, rt: rt}
	var cfgFlags configFlags
	var at string
	cmd := &cobra.Command{
		Use:   "restore --from URL",
		Short: "Prepare a new cluster from a backup",
		Long:  restoreHelp,
		Example: "  moldau restore --from s3://backups/prod --config server.properties\n" +
			"  moldau restore --from s3://backups/prod --config drill.properties --at 2026-01-31T12:00:00Z",
		Args: command.Args(0, 0, "no arguments; to restore one topic, use moldau topic restore"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) (err error) {
			if r.options.From == "" {
				return command.Usagef("give the backup's URL with --from, such as s3://BUCKET/PREFIX or file:///PATH")
			}
			if cmd.Flags().Changed("brokers") && r.options.Brokers < 1 {
				return command.Usagef("--brokers must be at least 1")
			}
			if r.options.At, err = command.RestoreTimeFlag(cmd, at); err != nil {
				return err
			}
			cfg, err := cfgFlags.load(env, nil)
			if err != nil {
				return err
			}
			return r.run(cmd.Context(), cfg)
		}),
	}
	cfgFlags.add(cmd)
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	r.output.Add(cmd, "text", "json")
	flags := cmd.Flags()
	flags.StringVar(&r.options.From, "from", "", "the backup, which is the old cluster's remote.storage.url")
	flags.StringVar(&at, "at", "", "use the last restore point up to this time (2026-01-31T12:00:00Z, -15m), instead of the newest")
	flags.IntVar(&r.options.Brokers, "brokers", 0, "how many brokers the cluster waits for before it places its topics; by default as many as it has voters")
	flags.BoolVar(&r.options.Download, "download", false, "download the topics that were not tiered, instead of tiering them")
	flags.BoolVar(&r.options.WithoutSecrets, "without-secrets", false, "leave out users and the records of encrypted topics, which need the key")
	flags.StringSliceVar(&r.options.Exclude, "exclude", nil, "topics to restore without their records, such as those whose objects are lost")
	flags.BoolVar(&r.options.Replace, "replace", false, "drop a restore that was prepared with other flags, and has not started")
	flags.BoolVar(&r.options.DryRun, "dry-run", false, "only show what would be restored")
	flags.BoolVarP(&r.yes, "yes", "y", false, "do not ask for confirmation on a terminal")
	return cmd
}

func (r *clusterRestore) run(ctx context.Context, cfg *config.Broker) error {
	w := r.env.Stdout
	if r.output.JSON() {
		w = r.env.Stderr
	}
	bar := r.env.NewProgressBar()
	defer bar.Close()
	doing := "reading"
	options := r.options
	options.Notify = func(message string) { bar.Note("%s", message) }
	options.Progress = func(done, total int) {
		bar.Set(int64(done), int64(total), fmt.Sprintf("%s: %d of %s", doing, done, prose.Count(total, "partition")))
	}
	options.Confirm = func(preview backupapi.Restore) error {
		bar.Clear()
		doing = "writing"
		if err := r.printPreview(w, preview); err != nil || r.yes {
			return err
		}
		return r.env.Confirm(ctx, "Restore the cluster?")
	}
	result, err := r.rt.Restore(ctx, cfg, options)
	bar.Close()
	if err == nil {
		err = r.printOutcome(w, cfg, result)
	}
	if err != nil || !r.output.JSON() {
		return err
	}
	return display.PrintJSON(r.env.Stdout, restoreResult{DryRun: options.DryRun, Restore: result})
}

func (r *clusterRestore) printOutcome(w io.Writer, cfg *config.Broker, result backupapi.Restore) (err error) {
	switch {
	case result.Point.Number == 0:
		r.printNotes(w, result.Notes)
	case r.options.DryRun:
		err = r.printPreview(w, result)
		fmt.Fprintln(w, "Dry run: nothing was changed.")
	case len(cfg.Voters) > 1:
		fmt.Fprintf(w, "Node %d is prepared. Once every controller is, start all nodes. Broker-only nodes need no restore.\n", cfg.NodeID)
	default:
		fmt.Fprintf(w, "Node %d is prepared; start it with moldau server. Broker-only nodes need no restore.\n", cfg.NodeID)
	}
	return err
}

func (r *clusterRestore) printPreview(w io.Writer, preview backupapi.Restore) error {
	fmt.Fprintf(w, "Restore point %d of %s has %s.\n\n", preview.Point.Number, display.TimeText(preview.Point.Time.UnixMilli()), prose.Count(len(preview.Topics), "topic"))
	table := display.NewTable(w, "TOPIC", "PARTITIONS", "SIZE", "RECORDS")
	for _, t := range preview.Topics {
		records := "tiered"
		if t.Omitted != "" {
			records = "none (" + t.Omitted + ")"
		} else if t.Downloads {
			records = "downloaded"
		}
		table.Row(t.Name, t.Partitions, prose.Bytes(t.Bytes), records)
	}
	if err := table.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(w)
	r.printNotes(w, preview.Notes)
	return nil
}

func (r *clusterRestore) printNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		fmt.Fprintln(w, "- "+display.SafeText(note))
	}
}
