package applycmd

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
)

// NewExportCommand returns moldau export.
func NewExportCommand(env *command.Env) *cobra.Command {
	var from target
	var output command.OutputFlag
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print the cluster's topics, ACLs and other resources as a file for apply",
		Long: `Print a file for moldau apply. It has no records, and references such as ${env:NAME} in place of secrets.
Its sections are ` + strings.Join(apply.Names(sections), ", ") + `.
The exit status is 3 if something in scope could not be read, so that the file lacks it.`,
		Example: "  moldau export > cluster.yaml\n  moldau export --scope 'topics:shop.*' --scope acls:User:shop > shop.yaml",
		Args:    cobra.NoArgs,
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			scope, err := from.scope()
			if err != nil {
				return err
			}
			return from.withCluster(cmd.Context(), scope, func(c *apply.Cluster) error { return export(cmd.Context(), env, c, output) })
		}),
	}
	from.add(env, cmd, "export only this")
	output.Add(cmd, "yaml", "json")
	return cmd
}

func export(ctx context.Context, env *command.Env, c *apply.Cluster, output command.OutputFlag) error {
	document, report, err := apply.Export(ctx, c, sections)
	if err != nil {
		return fmt.Errorf("%w\nTo export only other sections, name them with --scope", err)
	}
	warn(env, report)
	if output.JSON() {
		return cmp.Or(display.PrintJSON(env.Stdout, document), incomplete(report))
	}
	out := bufio.NewWriter(env.Stdout)
	for _, text := range report.Incomplete { // the file outlives the warning
		fmt.Fprintf(out, "# Incomplete: %s\n", display.SafeText(text))
	}
	return cmp.Or(document.WriteYAML(out), out.Flush(), incomplete(report))
}
