package clustercmd

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/roll"
)

const rollHelp = `Restart all nodes, or the named ones, one at a time and the active controller last. For each node, wait until it
can be stopped safely, put it in maintenance mode, run the command, and wait until the node runs a new process and
has caught up.

The command runs on this machine with sh -u, without a terminal. Put it in single quotes. It must stop the node,
start it again, and exit with 0. It gets ROLL_NODE_ID, ROLL_NODE_HOST, ROLL_NODE_PORT, ROLL_NODE_RACK and
ROLL_NODE_ROLES in its environment.

The cluster keeps the progress, and allows one roll at a time. After a failure or an interruption, go on with
--resume, from any machine.`

type rollFlags struct {
	roll.Options
	env           *command.Env
	client        remote.Brokers
	output        command.OutputFlag
	exec          string
	dryRun, abort bool
}

func clusterRoll(env *command.Env) *cobra.Command {
	f := &rollFlags{env: env, client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:   "roll [ID...] --exec COMMAND",
		Short: "Restart the nodes one at a time, each when that is safe",
		Long:  rollHelp,
		Example: `  moldau cluster roll --dry-run
  moldau cluster roll --exec 'ssh "$ROLL_NODE_HOST" sudo systemctl restart moldau'`,
		Args: command.Args(0, -1, "node ids"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) (err error) {
			if f.Nodes, err = command.ParseNodeIDs(args); err != nil {
				return err
			}
			if err := f.check(cmd.Context()); err != nil {
				return err
			}
			return f.run(cmd.Context())
		}),
	}
	f.client.Add(cmd)
	f.output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = f.client.CompleteBrokers
	flags := cmd.Flags()
	flags.StringVar(&f.exec, "exec", "", "the shell `command` that restarts the node in $ROLL_NODE_ID")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show the order and what each node would wait for, and change nothing")
	flags.BoolVar(&f.Resume, "resume", false, "go on with the unfinished roll")
	flags.BoolVar(&f.abort, "abort", false, "end the unfinished roll, and the maintenance mode that it has begun")
	flags.BoolVar(&f.AllowDowntime, "allow-downtime", false, "accept the outages that too few replicas or voters make unavoidable")
	flags.DurationVar(&f.StepTimeout, "step-timeout", 10*time.Minute, "how long to wait for a node to be safe to stop, to restart, or to catch up")
	flags.DurationVar(&f.Pause, "pause", 5*time.Second, "how long a restarted node must work before the next is stopped")
	return cmd
}

func (f *rollFlags) check(ctx context.Context) error {
	switch {
	case f.abort && (f.exec != "" || f.Resume || f.dryRun || len(f.Nodes) > 0):
		return command.Usagef("--abort takes no nodes, --exec, --resume or --dry-run")
	case f.StepTimeout <= 0:
		return command.Usagef("--step-timeout must be positive")
	case f.Pause < 0:
		return command.Usagef("--pause must not be negative")
	case strings.TrimSpace(f.exec) != "":
		return f.env.CheckExec(ctx, f.exec)
	case !f.abort && !f.dryRun:
		return command.Usagef("--exec must name the command that restarts a node")
	}
	return nil
}

func (f *rollFlags) run(ctx context.Context) error {
	dial, err := f.dialer(ctx)
	if err != nil {
		return err
	}
	cluster := &roll.Connection{Dial: dial, Timeout: f.client.Timeout}
	defer cluster.Close()
	journal := roll.NewGroupJournal(dial, f.client.Timeout)
	defer journal.Close()
	host, _ := os.Hostname() // only for display
	f.Owner = fmt.Sprintf("process %d on %.64s", os.Getpid(), host)
	r := &roll.Roll{Options: f.Options, Cluster: cluster, Journal: journal, Start: f.startCommand, Report: f.printEvent}
	switch {
	case f.dryRun:
		r.StepTimeout = min(f.StepTimeout, f.client.Timeout)
		r.Report = func(roll.Event) {}
		turns, err := r.DryRun(ctx)
		if err != nil {
			return err
		}
		return f.printTurns(turns)
	case f.abort:
		err = r.Abort(ctx)
	default:
		err = r.Run(ctx)
	}
	if err != nil && f.output.JSON() {
		f.printEvent(r.NewEvent(roll.StepFailed, err.Error()))
	}
	return err
}

// dialer knows all brokers, because those of --brokers are restarted too.
func (f *rollFlags) dialer(ctx context.Context) (roll.Dialer, error) {
	seeds, _, err := f.client.Connection()
	if err != nil {
		return nil, err
	}
	err = f.client.WithSeed(ctx, func(ctx context.Context, _ *kgo.Client, broker kmsg.Requestor) error {
		members, err := admin.DescribeMembers(ctx, broker)
		if err != nil {
			return err
		}
		for _, b := range members.Brokers {
			if address := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))); !slices.Contains(seeds, address) {
				seeds = append(seeds, address)
			}
		}
		f.ClusterID = members.ClusterID
		return nil
	})
	return func(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
		client, err := f.client.DialAny(ctx, seeds, opts)
		if err != nil {
			cause, _, _ := strings.Cut(err.Error(), "; ") // the rest advises on an address that has worked before
			return nil, admin.Explain(err, cause)
		}
		return client, nil
	}, err
}
