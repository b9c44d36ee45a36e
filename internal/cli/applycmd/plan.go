package applycmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/apply/strimzi"
	"github.com/moldau/moldau/internal/cli/command"
)

// planFlags are what apply and diff share.
type planFlags struct {
	target
	env         *command.Env
	output      command.OutputFlag
	files       []string
	prune       bool
	keepSecrets bool
	preview     bool
}

func (f *planFlags) addTo(cmd *cobra.Command) {
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return command.Usagef("unexpected argument %q; give -f before each file or directory", args[0])
		}
		return nil
	}
	f.add(f.env, cmd, "what --prune may delete")
	f.output.Add(cmd, "text", "json")
	cmd.Flags().StringArrayVarP(&f.files, "file", "f", nil, "a YAML file, a directory of them, or - for standard input; may be repeated")
	cmd.Flags().BoolVar(&f.prune, "prune", false, "plan to delete what is in --scope and in no file")
	cmd.Flags().BoolVar(&f.keepSecrets, "keep-secrets", false, "neither compare nor change the passwords and other secrets that exist")
}

// withPlan runs do with a plan that the servers have validated.
func (f *planFlags) withPlan(ctx context.Context, do func(*apply.Plan) error) error {
	scope, err := f.scope()
	switch {
	case err != nil:
		return err
	case len(f.files) == 0:
		return command.Usagef("no files; name a file or directory with -f")
	case f.prune && len(scope) == 0:
		return command.Usagef("--prune needs --scope to say what it may delete, such as --scope 'topics:shop.*'")
	case !f.prune && len(scope) > 0:
		return command.Usagef("--scope only limits --prune; all resources of the files are always applied")
	}
	files, err := f.load(ctx)
	if err != nil {
		return refused(err)
	}
	return f.withCluster(ctx, scope, func(c *apply.Cluster) error {
		c.KeepSecrets = f.keepSecrets
		c.Preview = f.preview
		plan, err := f.plan(ctx, c, files)
		if err != nil {
			return refused(err)
		}
		warn(f.env, plan.Report)
		return do(plan)
	})
}

func (f *planFlags) load(ctx context.Context) (*apply.Files, error) {
	paths := slices.DeleteFunc(slices.Clone(f.files), func(path string) bool { return path == "-" })
	sources, err := manifest.ReadSources(paths)
	if err != nil {
		return nil, err
	}
	if len(paths) < len(f.files) {
		name, text, err := f.env.ReadText(ctx, "-")
		if err != nil {
			return nil, err
		}
		sources = append(sources, manifest.Source{Name: name, Text: text})
	}
	return apply.Load(sections, sources, strimzi.NewConverter())
}

func (f *planFlags) plan(ctx context.Context, c *apply.Cluster, files *apply.Files) (*apply.Plan, error) {
	bar := f.env.NewProgressBar()
	defer bar.Clear()
	bar.Set(0, 0, "reading the cluster")
	plan, err := apply.NewPlan(ctx, c, files)
	if err != nil {
		return nil, err
	}
	bar.Set(0, 0, "validating the changes")
	return plan, plan.Check(ctx)
}

// refused puts each of several problems on a line of its own, where editors and CI systems find its place.
func refused(err error) error {
	if strings.Contains(err.Error(), "\n") {
		return fmt.Errorf("nothing was changed, because of the following:\n%w", err)
	}
	return err
}
