package linkcmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func linkCreate(env *command.Env) *cobra.Command {
	v, d := newInvocation(env, linkapi.OpCreate), &definition{env: env}
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Start copying topics from another cluster",
		Long: `Start copying the source's topics that match --topics, now and as they appear. The copies have the source's offsets,
and are read-only until they are promoted or failed over. A topic that exists here is skipped, with a warning.

` + definitionHelp,
		Example: `  moldau link create move --source kafka-1:9092,kafka-2:9092 --topics '.*'
  moldau link create move --source-config client.properties --topics 'orders.*,payments' --throttle 50MB
  moldau link create east --source east:9092 --topics '.*' --prefix east. --no-acls`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	d.add(cmd)
	return v.bind(cmd, func(ctx context.Context) error {
		if err := d.apply(&v.request, defaultSpec()); err != nil {
			return err
		}
		return v.define(ctx, "creating the link", "Created")
	})
}

func linkSet(env *command.Env) *cobra.Command {
	v, d := newInvocation(env, linkapi.OpSet), &definition{env: env}
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change what a link copies, its throttle or its credentials",
		Long: `Change a link. What no flag names stays as it is, and a flag with patterns replaces its whole list. Stored credentials
are not sent to a new address, so give them again with it. The prefix cannot change.

` + definitionHelp,
		Example: `  moldau link set move --throttle off
  moldau link set move --topics 'orders.*,payments,refunds' --exclude-groups 'test-.*'
  moldau link set move --source-config rotated.properties`,
	}
	d.add(cmd, "prefix")
	return v.bind(cmd, func(ctx context.Context) error {
		if !d.isGiven() {
			return command.Usagef("no flag says what to change")
		}
		spec, err := v.storedSpec(ctx)
		if err != nil {
			return err
		}
		if spec.Connections == 0 { // the broker cannot read the definition, so the flags replace it
			spec = defaultSpec()
		}
		if err := d.apply(&v.request, spec); err != nil {
			return err
		}
		return v.define(ctx, "changing the link", "Changed")
	})
}

// define sends a new definition. What is not copied comes last, and on standard error, where JSON does not hide it.
func (v *invocation) define(ctx context.Context, doing, done string) error {
	outcome, err := v.send(ctx, v.request, doing)
	if len(outcome.Links) == 0 {
		return err
	}
	s := &outcome.Links[0]
	err = errors.Join(err, v.print(statusResult{Status: s, Notes: outcome.Notes}, outcome.Notes, func(w io.Writer) {
		fmt.Fprintf(w, "%s link %s.\n\n", done, v.request.Name)
		printStatus(w, s)
	}))
	for _, warning := range s.Omissions() {
		v.env.Warn(warning)
	}
	return err
}
