package applycmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
)

// NewDiffCommand returns moldau diff.
func NewDiffCommand(env *command.Env) *cobra.Command {
	f := &planFlags{env: env, preview: true}
	cmd := &cobra.Command{
		Use:   "diff",
		Short: "Show how the cluster differs from YAML files",
		Long: `Print the plan of moldau apply, and change nothing. The exit status is

  0  if nothing differs
  4  if something differs
  3  if no difference was found, but something could not be compared
  1  if the files are invalid or the cluster cannot be read

With --prune, a resource that is in --scope and in no file is a difference too.`,
		Example: "  moldau diff -f cluster/\n  moldau diff -f cluster/ --prune --scope topics --scope acls -o json",
		RunE:    command.Run(func(cmd *cobra.Command, _ []string) error { return f.withPlan(cmd.Context(), f.printDiff) }),
	}
	f.addTo(cmd)
	return cmd
}

func (f *planFlags) printDiff(plan *apply.Plan) (err error) {
	if f.output.JSON() {
		err = printJSON(f.env, plan)
	} else {
		_, err = fmt.Fprint(f.env.Stdout, planText(plan))
	}
	switch {
	case err != nil:
		return err
	case len(plan.Differences()) > 0:
		return command.ErrDiffers
	case len(plan.Changes()) > 0:
		return admin.Explain(command.ErrIncomplete, "the secrets marked ? cannot be compared; give --keep-secrets to compare only the rest")
	}
	return incomplete(plan.Report)
}
