package schemacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
)

const schemaRemoveHelp = `Delete subjects, or single versions. Without --yes this is a dry run.

The ids of deleted versions stay, so records that have them can still be read. --permanent removes those too,
unless another subject has the same schema.`

// removedSchemas is one element of the JSON of schema rm.
type removedSchemas struct {
	Subject   string `json:"subject"`
	Versions  []int  `json:"versions"`
	Permanent bool   `json:"permanent"`
	DryRun    bool   `json:"dry_run"`

	whole bool // the subject, and not one version
}

func schemaRemove(env *command.Env) *cobra.Command {
	var yes, permanent bool
	cmd := schemaCommand(env, &cobra.Command{
		Use:     "rm SUBJECT[:VERSION]...",
		Aliases: []string{"delete"},
		Short:   "Delete subjects or versions",
		Long:    schemaRemoveHelp,
		Example: "  moldau schema rm orders-value:1\n  moldau schema rm orders-value --yes",
		Args:    command.Args(1, -1, "at least one subject"),
	}, "table", func(ctx context.Context, r *schemaRun, args []string) error {
		plan := make([]removedSchemas, len(args))
		for i, arg := range args {
			plan[i] = removedSchemas{Permanent: permanent, DryRun: true}
			if err := plan[i].find(ctx, r.client, arg); err != nil {
				return err
			}
		}
		if !yes && env.Interactive() {
			if err := env.Confirm(ctx, removalQuestion(plan)); err != nil {
				return err
			}
			yes = true
		}
		for i := 0; yes && i < len(plan); i++ {
			plan[i].DryRun = false
			if err := plan[i].remove(ctx, r.client); err != nil {
				return errors.Join(r.printRemoved(plan[:i]), fmt.Errorf("cannot delete %s: %w", args[i], err))
			}
		}
		return r.printRemoved(plan)
	})
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "delete the schemas, instead of a question on a terminal or a dry run elsewhere")
	cmd.Flags().BoolVar(&permanent, "permanent", false, "also remove the ids, and versions that were deleted before")
	return cmd
}

func removalQuestion(plan []removedSchemas) string {
	var subjects []string
	for _, s := range plan {
		subjects = append(subjects, fmt.Sprintf("%s of %s", prose.Count(len(s.Versions), "version"), s.Subject))
	}
	if plan[0].Permanent {
		return "Permanently delete " + strings.Join(subjects, ", ") + "? Records with their ids can then not be decoded."
	}
	return "Delete " + strings.Join(subjects, ", ") + "?"
}

// find sets the subject and the versions that an argument names.
func (s *removedSchemas) find(ctx context.Context, client *sr.Client, arg string) error {
	at, err := ParseSubjectVersion(arg)
	if err != nil {
		return err
	}
	if s.Permanent {
		ctx = sr.WithParams(ctx, sr.ShowDeleted)
	}
	if s.Subject, s.whole = at.Subject, at.Subject == arg; s.whole {
		s.Versions, err = client.SubjectVersions(ctx, at.Subject)
		return at.Explain(err)
	}
	found, err := at.Fetch(ctx, client)
	s.Versions = []int{found.Version}
	return err
}

// remove deletes softly first, as a registry demands of a permanent deletion.
func (s *removedSchemas) remove(ctx context.Context, client *sr.Client) error {
	remove := func(how sr.DeleteHow) error {
		if !s.whole {
			return client.DeleteSchema(ctx, s.Subject, s.Versions[0], how)
		}
		_, err := client.DeleteSubject(ctx, s.Subject, how)
		return err
	}
	if err := remove(sr.SoftDelete); !s.Permanent || err != nil && !hasRegistryCode(err, codeSubjectHidden, codeVersionHidden) {
		return err
	}
	return remove(sr.HardDelete)
}

func (r *schemaRun) printRemoved(all []removedSchemas) error {
	if r.output.JSON() {
		return display.PrintJSON(r.env.Stdout, all)
	} else if len(all) == 0 {
		return nil
	}
	tab, total := display.NewTable(r.env.Stdout, "SUBJECT", "VERSIONS"), 0
	for _, s := range all {
		tab.Row(s.Subject, strings.ReplaceAll(strings.Trim(fmt.Sprint(s.Versions), "[]"), " ", ","))
		total += len(s.Versions)
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	summary := "Deleted %s"
	if all[0].DryRun {
		summary = "Dry run: nothing was changed. Add --yes to delete %s"
	}
	if all[0].Permanent {
		summary += " permanently.\nRecords with their ids can no longer be decoded, unless another subject has the same schema"
	}
	_, err := fmt.Fprintf(r.env.Stdout, "\n"+summary+".\n", prose.Count(total, "version"))
	return err
}

var levelNames = []string{"backward", "backward-transitive", "forward", "forward-transitive", "full", "full-transitive", "none"}

// parseLevel also takes the registry's spelling, such as FULL_TRANSITIVE.
func parseLevel(flag, text string) (level sr.CompatibilityLevel, err error) {
	if level.UnmarshalText([]byte(strings.ToUpper(strings.ReplaceAll(text, "-", "_")))) != nil {
		return 0, command.Usagef("%s %s: it must be one of %s", flag, text, strings.Join(levelNames, ", "))
	}
	return level, nil
}

func levelName(level sr.CompatibilityLevel) string {
	return strings.ToLower(strings.ReplaceAll(level.String(), "_", "-"))
}

// shownLevel is the JSON of schema compat.
type shownLevel struct {
	Subject string `json:"subject,omitempty"`
	Level   string `json:"level"`
	Source  string `json:"source"` // subject or default
}

func schemaCompat(env *command.Env) *cobra.Command {
	var set string
	var reset bool
	var cmd *cobra.Command
	cmd = schemaCommand(env, &cobra.Command{
		Use:     "compat [SUBJECT]",
		Short:   "Show or set the compatibility level of a subject, or the registry's default",
		Example: "  moldau schema compat\n  moldau schema compat orders-value --set full-transitive\n  moldau schema compat orders-value --reset",
		Args:    command.Args(0, 1, "at most one subject, and a level with --set"),
	}, "table", func(ctx context.Context, r *schemaRun, args []string) (err error) {
		subject := sr.GlobalSubject
		if len(args) == 1 {
			subject, err = args[0], checkSubject(args[0])
		}
		if err == nil && cmd.Flags().Changed("set") {
			err = setLevel(ctx, r.client, subject, set)
		} else if err == nil && reset {
			if err = r.client.ResetCompatibility(ctx, subject)[0].Err; hasRegistryCode(err, codeNoSubject, codeNoLevel) {
				err = nil
			}
		}
		if err != nil {
			return err
		}
		return r.showLevel(ctx, subject)
	})
	cmd.Flags().StringVar(&set, "set", "", "set the `level`: "+strings.Join(levelNames, ", "))
	cmd.Flags().BoolVar(&reset, "reset", false, "remove the level, so that the default applies")
	command.CompleteChoices(cmd, "set", levelNames...)
	cmd.MarkFlagsMutuallyExclusive("set", "reset")
	cmd.ValidArgsFunction = command.FirstArgument(cmd.ValidArgsFunction)
	return cmd
}

func setLevel(ctx context.Context, client *sr.Client, subject, text string) error {
	level, err := parseLevel("--set", text)
	if err != nil {
		return err
	}
	return client.SetCompatibility(ctx, sr.SetCompatibility{Level: level}, subject)[0].Err
}

func (r *schemaRun) showLevel(ctx context.Context, subject string) error {
	result, shown := r.client.Compatibility(ctx, subject)[0], shownLevel{Subject: subject, Source: "subject"}
	if subject == sr.GlobalSubject {
		shown.Source = "default"
	} else if hasRegistryCode(result.Err, codeNoSubject, codeNoLevel) {
		result, shown.Source = r.client.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0], "default"
	}
	if result.Err != nil {
		return result.Err
	}
	if subject != sr.GlobalSubject {
		if _, err := r.client.SubjectVersions(ctx, subject); hasRegistryCode(err, codeNoSubject) {
			r.env.Warn(fmt.Sprintf("subject %q has no schemas yet; check its name, and give a level with --set", subject))
		}
	}
	if shown.Level = levelName(result.Level); r.output.JSON() {
		return display.PrintJSON(r.env.Stdout, shown)
	}
	tab := display.NewTable(r.env.Stdout, "SUBJECT", "LEVEL", "SOURCE")
	tab.Row(cmp.Or(subject, "*"), shown.Level, shown.Source)
	return tab.Flush()
}
