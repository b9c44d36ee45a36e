package applycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
)

type applyFlags struct {
	planFlags
	allowLoss bool
	dryRun    bool
	yes       bool
	schema    bool
}

// NewApplyCommand returns moldau apply.
func NewApplyCommand(env *command.Env) *cobra.Command {
	f := &applyFlags{planFlags: planFlags{env: env}}
	cmd := &cobra.Command{
		Use:   "apply",
		Short: "Make the cluster match YAML files",
		Long: `Print what differs between YAML files and the cluster, and change that. The changes are validated before the first
is made. It is safe to repeat, also after it was interrupted. A file looks like this, and moldau export writes one:

  version: 1
  topics:
    - name: orders
      partitions: 6
      configs:
        retention.ms: 30d

Its sections are ` + strings.Join(apply.Names(sections), ", ") + `.
Strimzi's KafkaTopic and KafkaUser files are read too.

A resource in a file loses the configs that the file does not give it. A resource in no file is left alone, unless it
is in the --scope of --prune. A change that deletes records also needs --allow-data-loss.`,
		Example: "  moldau apply -f cluster/\n  moldau apply -f shop/ --prune --scope 'topics:shop.*' --scope acls:User:shop",
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			switch {
			case f.schema && len(f.files) > 0:
				return command.Usagef("--schema only prints the JSON Schema; leave -f out")
			case f.schema:
				return display.PrintJSON(env.Stdout, apply.Schema(sections))
			}
			return f.withPlan(cmd.Context(), func(plan *apply.Plan) error { return f.run(cmd.Context(), plan) })
		}),
	}
	f.addTo(cmd)
	cmd.Flags().BoolVar(&f.allowLoss, "allow-data-loss", false, "allow changes that delete records, such as a pruned topic or a shorter retention")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print and validate the plan without changing anything")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation on a terminal")
	cmd.Flags().BoolVar(&f.schema, "schema", false, "print the JSON Schema of the files, and exit")
	return cmd
}

func (f *applyFlags) run(ctx context.Context, plan *apply.Plan) error {
	if f.output.JSON() {
		if f.asks() {
			fmt.Fprint(f.env.Stderr, planText(plan))
		}
		_, err := f.carryOut(ctx, plan)
		return cmp.Or(errors.Join(err, printJSON(f.env, plan)), incomplete(plan.Report))
	}
	if _, err := fmt.Fprint(f.env.Stdout, planText(plan)); err != nil {
		return err
	}
	outcome, err := f.carryOut(ctx, plan)
	if err != nil {
		return err
	}
	fmt.Fprint(f.env.Stdout, outcome)
	return incomplete(plan.Report)
}

func (f *applyFlags) asks() bool { return !f.yes && !f.dryRun && f.env.Interactive() }

// carryOut returns the line that follows the plan.
func (f *applyFlags) carryOut(ctx context.Context, plan *apply.Plan) (outcome string, err error) {
	changes := plan.Changes()
	count := prose.Count(len(changes), "change")
	switch err := f.checkLosses(changes); {
	case err != nil || len(changes) == 0:
		return "", err
	case f.dryRun:
		return "Dry run: nothing was changed.\n", nil
	case f.asks():
		if err := f.env.Confirm(ctx, fmt.Sprintf("Make %s to the cluster at %s?", count, f.brokers.Addrs)); err != nil {
			return "", err
		}
	}
	return "Made " + count + ".\n", f.execute(ctx, plan, len(changes))
}

func (f *applyFlags) checkLosses(changes []apply.Change) error {
	var lossy []string
	for _, c := range changes {
		if c.Loss != "" {
			lossy = append(lossy, c.Section+" "+c.Name)
		}
	}
	if len(lossy) == 0 || f.allowLoss {
		return nil
	}
	return fmt.Errorf("nothing was changed, because the plan loses data (%s); if that is intended, give --allow-data-loss", prose.FirstNames(lossy))
}

func (f *applyFlags) execute(ctx context.Context, plan *apply.Plan, total int) error {
	bar := f.env.NewProgressBar()
	defer bar.Clear()
	done := 0
	err := plan.Execute(ctx, func(n int) {
		done = n
		bar.Set(int64(done), int64(total), "applying")
	})
	if err != nil {
		return fmt.Errorf("%w\nStopped after the first %d of %s. Run the command again to make the rest", err, done, prose.Count(total, "change"))
	}
	bar.Set(0, 0, "confirming the changes")
	return plan.Settle(ctx)
}
