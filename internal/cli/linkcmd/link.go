package linkcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// statusTimeout is longer than a broker waits for the controller and the other brokers before it reports
// without them.
const statusTimeout = time.Minute

// NewCommand returns the command moldau link.
func NewCommand(env *command.Env) *cobra.Command {
	cmd := command.Group("link", "Copy another cluster's topics at their offsets, and move or fail over to the copy",
		linkCreate(env), linkSet(env), linkCheck(env), linkList(env), linkStatus(env), linkVerify(env),
		linkPause(env), linkResume(env), linkPromote(env), linkFailover(env), linkReverse(env), linkRemove(env))
	cmd.Long = `A link copies topics from any Kafka cluster, its source, and keeps their offsets. Configs, groups' offsets, ACLs and
schemas follow. Run these commands against the cluster that receives the copy.

To move in: check, create, status, verify, promote. If the source is lost: failover, and later reverse.
See docs/operate/links.md.`
	return cmd
}

// An invocation is one run of a subcommand.
type invocation struct {
	env     *command.Env
	brokers remote.Brokers
	output  command.OutputFlag
	request linkapi.Command
}

func newInvocation(env *command.Env, op linkapi.Op) *invocation {
	return &invocation{env: env, brokers: remote.Brokers{Env: env}, request: linkapi.Command{Op: op}}
}

// bind makes cmd call run, and adds the flags of all subcommands. Its one argument is the link's name.
func (v *invocation) bind(cmd *cobra.Command, run func(context.Context) error) *cobra.Command {
	if cmd.Args == nil {
		cmd.Args = command.Args(1, 1, "the name of a link")
	}
	if cmd.ValidArgsFunction == nil {
		cmd.ValidArgsFunction = command.FirstArgument(v.brokers.CompleteWith(linkNames))
	}
	cmd.RunE = command.Run(func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			if err := linkapi.CheckName(args[0]); err != nil {
				return command.Advisedf("%v", err)
			}
			v.request.Name = args[0]
		}
		return run(cmd.Context())
	})
	v.brokers.Add(cmd)
	v.output.Add(cmd, "text", "json")
	return cmd
}

// addTopicsFlag adds the --topics that chooses among the topics of a link.
func (v *invocation) addTopicsFlag(cmd *cobra.Command) {
	cmd.Flags().Var(&patternsFlag{patterns: &v.request.Topics}, "topics", "only the topics whose names here match these regular expressions, separated by commas")
	_ = cmd.RegisterFlagCompletionFunc("topics", v.brokers.CompleteTopics)
}

func linkNames(ctx context.Context, client *kgo.Client) (names []string, err error) {
	outcome, err := admin.SendLinkCommand(ctx, client.SeedBrokers()[0], linkapi.Command{Op: linkapi.OpStatus})
	for _, l := range outcome.Links {
		names = append(names, l.Name)
	}
	return names, err
}

// send has the bootstrap broker carry out a command, and shows doing meanwhile. The broker bounds its own
// waits, so only a status has a limit here, unless the user has given --timeout.
func (v *invocation) send(ctx context.Context, request linkapi.Command, doing string) (linkapi.Outcome, error) {
	client, err := v.brokers.Dial(ctx)
	if err != nil {
		return linkapi.Outcome{}, err
	}
	defer client.Close()
	var limit time.Duration
	switch {
	case v.brokers.Flags.Changed("timeout"):
		limit = v.brokers.Timeout
	case request.Op == linkapi.OpStatus:
		limit = statusTimeout
	}
	if limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	bar := v.env.NewProgressBar()
	defer bar.Close()
	bar.Set(0, 0, doing)
	outcome, err := admin.SendLinkCommand(ctx, client.SeedBrokers()[0], request)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("no response within %v while %s; moldau link status shows how far it got, and --timeout waits longer", limit, doing)
	case outcome.ErrorCode != 0:
		err = remoteError{err}
	}
	return outcome, err
}

// remoteError is an error whose text may quote the other cluster, and so could forge a line of output.
type remoteError struct{ error }

func (e remoteError) Error() string { return display.SafeText(e.error.Error()) }
func (e remoteError) Unwrap() error { return e.error }

// print writes result as JSON, or else calls text and adds the notes.
func (v *invocation) print(result any, notes []string, text func(io.Writer)) error {
	if v.output.JSON() {
		return display.PrintJSON(v.env.Stdout, result)
	}
	text(v.env.Stdout)
	printNotes(v.env.Stdout, notes)
	return nil
}
