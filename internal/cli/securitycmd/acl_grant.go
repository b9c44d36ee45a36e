package securitycmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// changedACLs is acl grant -o json and acl revoke -o json.
type changedACLs struct {
	DryRun bool        `json:"dry_run"`
	Rules  []admin.ACL `json:"rules"`
}

// print shows rules and then summary, which has a %s for their number. It shows nothing for none.
func (f *grantFlags) print(changed changedACLs, summary string) error {
	env := f.client.Env
	if len(changed.Rules) == 0 {
		return nil
	} else if f.output.JSON() {
		return display.PrintJSON(env.Stdout, changed)
	} else if err := printACLs(env, changed.Rules); err != nil {
		return err
	}
	_, err := fmt.Fprintf(env.Stdout, "\n"+summary+"\n", prose.Count(len(changed.Rules), "rule"))
	return err
}

func aclGrant(env *command.Env) *cobra.Command {
	flags, dryRun := grantFlags{client: remote.Brokers{Env: env}}, false
	cmd := &cobra.Command{
		Use:   "grant PRINCIPAL",
		Short: "Allow or deny operations",
		Long: `Add rules for a principal: a user's name, TYPE:NAME, or * for everybody. Rules that exist stay as they are.
A name that ends in * is a prefix. Quote it, so that the shell does not expand it.`,
		Example: `  moldau acl grant shop --producer --topic orders
  moldau acl grant billing --consumer --topic 'orders-*' --group billing
  moldau acl grant stats --streams wordcount --source-topic words --sink-topic counts
  moldau acl grant '*' --deny --operation delete --topic payments`,
		Args: command.Args(1, 1, "one principal"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			grant, err := flags.parse(args[0])
			if err != nil {
				return err
			} else if err := checkGrant(grant); err != nil {
				return err
			} else if dryRun {
				return flags.print(changedACLs{true, grant.Rules()}, "Dry run: nothing was changed. This would add %s.")
			}
			return flags.client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				created, err := admin.CreateACLs(ctx, client, grant.Rules())
				return errors.Join(flags.print(changedACLs{false, created}, "Added %s."), err)
			})
		}),
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the rules without adding them")
	return cmd
}

func aclRevoke(env *command.Env) *cobra.Command {
	flags, all, yes := grantFlags{client: remote.Brokers{Env: env}}, false, false
	cmd := &cobra.Command{
		Use:   "revoke PRINCIPAL",
		Short: "Delete rules",
		Long: `Delete the rules that moldau acl grant adds with the same flags. It is a dry run without --yes.
Without --operation it deletes the rules of every operation, and without --host those of every host. Rules
that deny are deleted only with --deny. Wider rules are not narrowed: moldau acl why shows what still applies.`,
		Example: "  moldau acl revoke shop --producer --topic orders\n  moldau acl revoke billing --all --yes",
		Args:    command.Args(1, 1, "one principal"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			grant, err := flags.parse(args[0])
			if err != nil {
				return err
			} else if named := len(grant.Patterns) > 0 || grant.Streams != ""; named == all {
				return command.Usagef("give either --all, or resources with --topic, --group, --transactional-id, --cluster or --streams")
			}
			return flags.client.WithClient(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				return flags.revoke(ctx, client, grant, yes)
			})
		}),
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "the principal's rules for every resource")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "delete the rules, instead of a dry run")
	return cmd
}

func (f *grantFlags) revoke(ctx context.Context, client *kgo.Client, grant *admin.Grant, apply bool) error {
	existing, err := admin.ListACLs(ctx, client)
	if err != nil {
		return err
	}
	rules := grant.Select(existing)
	if len(rules) == 0 {
		return fmt.Errorf("no rule matches; list them with moldau acl ls %s", prose.ShellWord(grant.Principal))
	} else if !apply {
		return f.print(changedACLs{true, rules}, "Dry run: nothing was changed. Add --yes to delete %s.")
	}
	deleted, err := admin.DeleteACLs(ctx, client, rules)
	return errors.Join(f.print(changedACLs{false, deleted}, "Deleted %s."), err)
}
