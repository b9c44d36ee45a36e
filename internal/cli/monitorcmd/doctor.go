package cli

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/client/admin"
)

const doctorHelp = `Look for wrong advertised addresses, low file limits, clock skew, missing brokers and leaders, low disk space,
topics with one replica, hanging transactions, groups and queues that are stuck or have missed records, and failed
connectors, and say how to fix each. Nothing is written to the cluster.
Run it where the clients run: addresses and clocks are judged from this machine.

Apache Kafka does not report its file limit and clock, so those checks are skipped there.
The exit status is 1 if there is a problem. Warnings and skipped checks do not change it.`

func (p *Program) doctor() *cobra.Command {
	flags, output, opts := clientFlags{p: p}, outputFlag{}, admin.DefaultHealthOptions(0)
	var connectors connectorsFlag
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Find the usual faults of a cluster and say how to fix them",
		Long:  doctorHelp,
		Args:  names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			if !(opts.MinFreePercent >= 0 && opts.MinFreePercent <= 100) || opts.StuckAfter < 0 || opts.Watch <= 0 {
				return usagef("--min-free must be from 0 to 100, --stuck-after 0 or more, and --watch more than 0")
			}
			client, err := flags.dial(cmd.Context())
			if err != nil {
				return err
			}
			defer client.Close()
			bar := p.newProgressBar()
			opts.Timeout, opts.Progress = flags.timeout, func(step string) { bar.set(0, 0, step) }
			opts.Connectors = connectors.reader(&flags)
			diagnosis, err := admin.Diagnose(cmd.Context(), client, opts)
			if bar.clear(); err != nil {
				return err
			}
			return p.printDiagnosis(diagnosis, &output)
		}),
	}
	flags.add(cmd)
	connectors.add(cmd)
	output.add(cmd, "table", "json")
	cmd.Flags().Float64Var(&opts.MinFreePercent, "min-free", opts.MinFreePercent, "warn of a disk with less than this percentage free")
	cmd.Flags().DurationVar(&opts.StuckAfter, "stuck-after", opts.StuckAfter, "suspect a group that has an unread record older than this")
	cmd.Flags().DurationVar(&opts.Watch, "watch", 35*time.Second, "how long to wait for a suspected group to commit or to end its rebalance")
	return cmd
}

// printDiagnosis returns errSilent if there is a problem.
func (p *Program) printDiagnosis(d *admin.Diagnosis, output *outputFlag) error {
	var verdict error
	if !d.Healthy {
		verdict = errSilent
	}
	if output.json() {
		return cmp.Or(printJSON(p.Stdout, d), verdict)
	}
	tab := newTable(p.Stdout, "CHECK", "RESULT", "DETAIL")
	for _, c := range d.Checks {
		tab.row(c.Name, c.Status, c.Summary)
	}
	if err := tab.flush(); err != nil {
		return err
	}
	for _, c := range d.Checks {
		p.printProblems("", c.Problems)
	}
	for _, c := range d.Checks {
		p.printProblems("Warning: ", c.Warnings)
	}
	return verdict
}
