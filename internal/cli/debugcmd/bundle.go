package debugcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/bundle"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/debugapi"
)

const bundleHelp = `Write one .tar.gz file with the cluster's health and metadata, and the settings, recent log, metrics and profiles
of every node. One reachable broker is enough to read the nodes. The user needs Alter on the cluster.

The archive has no secrets and no records. It does have the names of topics, groups, users and hosts.
FILE is moldau-bundle-TIME.tar.gz by default, and must not exist; - is standard output.

What cannot be collected is listed with its cause, here and in manifest.json, and the exit status is then 3.
It is 1 if no archive was written. Ctrl-C keeps what has been collected.`

// standardOutput is the FILE that stands for it.
const standardOutput = "-"

type bundleCommand struct {
	env      *command.Env
	opts     bundle.Options
	services remote.ServiceFlags
	maxTime  time.Duration
	output   command.OutputFlag
}

func newBundleCommand(env *command.Env) *cobra.Command {
	b := &bundleCommand{env: env, opts: bundle.Options{Brokers: &remote.Brokers{Env: env}, Version: env.Version}}
	cmd := &cobra.Command{
		Use:               "bundle [FILE]",
		Short:             "Collect the configs, health, logs, metrics and profiles of all nodes",
		Long:              bundleHelp,
		Example:           "  moldau debug bundle --brokers one.example.org:9092\n  kubectl exec moldau-0 -- moldau debug bundle - > bundle.tar.gz",
		Args:              command.Args(0, 1, "at most one file"),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return b.run(cmd.Context(), "moldau-bundle-"+time.Now().UTC().Format("20060102-150405")+".tar.gz")
			}
			return b.run(cmd.Context(), args[0])
		}),
	}
	b.opts.Brokers.Add(cmd)
	b.services.Add(cmd)
	b.output.Add(cmd, "text", "json")
	cmd.Flags().Int32SliceVar(&b.opts.Nodes, "nodes", nil, "collect only the nodes with these `ids`")
	cmd.Flags().DurationVar(&b.opts.CPUProfile, "cpu-profile", 5*time.Second, "how long to profile each node's CPU; 0 for no profile")
	cmd.Flags().DurationVar(&b.maxTime, "max-time", 2*time.Minute, "end the archive after this long, with what it has")
	cmd.Flags().Int64Var(&b.opts.BytesMax, "max-bytes", 1<<30, "limit of all files together, before compression")
	return cmd
}

// prepare checks the flags, and asks for a password if one is needed.
func (b *bundleCommand) prepare(ctx context.Context, file string) error {
	switch {
	case b.opts.CPUProfile < 0 || b.opts.CPUProfile > debugapi.CPUProfileMax:
		return command.Usagef("--cpu-profile must be from 0 to %v", debugapi.CPUProfileMax)
	case b.maxTime <= 0 || b.opts.BytesMax <= 0:
		return command.Usagef("--max-time and --max-bytes must be more than 0")
	case file == standardOutput && display.TerminalWidth(b.env.Stdout) > 0:
		return command.Advisedf("standard output is a terminal; redirect it, or name a file")
	}
	if _, _, err := b.opts.Brokers.Connection(); err != nil {
		return err
	}
	b.opts.Connect = b.services.Worker(ctx, b.opts.Brokers)
	if b.opts.Connect != nil {
		b.opts.Connect.Timeout = b.opts.Brokers.Timeout // the checks of health wait for it
	}
	registry, err := b.services.Registry(ctx, b.opts.Brokers)
	if registry != nil {
		b.opts.Registry, err = registry.Registry()
	}
	return err
}

func (b *bundleCommand) run(ctx context.Context, file string) error {
	if err := b.prepare(ctx, file); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, b.maxTime, fmt.Errorf("the --max-time of %v has passed", b.maxTime))
	defer cancel()
	bar := b.env.NewProgressBar()
	bar.Set(0, 0, "collecting")
	m, err := b.write(ctx, file)
	if bar.Clear(); err != nil {
		return err
	}
	if err := b.report(file, m); err != nil || m.Complete {
		return err
	}
	return admin.Explain(command.ErrIncomplete, "the bundle is incomplete; its manifest.json lists what is missing")
}

// write creates the file first, so that a read-only directory costs no collection.
func (b *bundleCommand) write(ctx context.Context, file string) (*bundle.Manifest, error) {
	if file == standardOutput {
		return bundle.Collect(ctx, b.env.Stdout, b.opts)
	}
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot create the archive: %w; name a new file, or - for standard output", err)
	}
	m, err := bundle.Collect(ctx, f, b.opts)
	if err := cmp.Or(err, f.Close()); err != nil {
		return nil, errors.Join(err, os.Remove(file))
	}
	return m, nil
}

func (b *bundleCommand) report(file string, m *bundle.Manifest) error {
	out, where := b.env.Stdout, file
	if file == standardOutput {
		out, where = b.env.Stderr, "standard output"
	}
	if b.output.JSON() {
		return display.PrintJSON(out, struct {
			File string `json:"file"`
			*bundle.Manifest
		}{file, m})
	}
	printGaps(out, m.Missing)
	for _, note := range m.Notes {
		fmt.Fprintf(out, "Note: %s\n", note)
	}
	_, err := fmt.Fprintf(out, "Wrote %s and a manifest to %s\n", prose.Count(len(m.Files), "file"), display.SafeText(where))
	return err
}

// printGaps prints each cause once.
func printGaps(out io.Writer, gaps []bundle.Gap) {
	var causes []string
	paths := make(map[string][]string)
	for _, gap := range gaps {
		if !slices.Contains(causes, gap.Cause) {
			causes = append(causes, gap.Cause)
		}
		paths[gap.Cause] = append(paths[gap.Cause], gap.Path)
	}
	for _, cause := range causes {
		fmt.Fprintf(out, "Missing: %s\n  %s\n", prose.FirstNames(paths[cause]), display.SafeText(cause))
	}
}
