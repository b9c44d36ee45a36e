package diskcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/reassign"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// pollInterval is the time between two looks at a directory that is draining.
const pollInterval = 500 * time.Millisecond

// drainLevel is the moldau.version from which drained.log.dirs can be set.
const drainLevel = 7

var errNoSuchDir = errors.New("it is not one of the broker's log.dirs")

func drainCommand(env *command.Env) *cobra.Command {
	flags := reassign.Flags{Client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:   "drain BROKER DIR",
		Short: "Move all replicas out of a data directory, to the broker's other ones",
		Long: `Move all replicas out of a data directory to the broker's other ones, wait until none is left, and say what
else the directory holds. It gets no new replicas until the drain is cancelled. The drain is refused if the other
directories lack the room.

The broker runs the moves, so they go on if this command is interrupted or the broker restarts. Run it again to
wait for them.`,
		Example: "  moldau disk drain 1 /mnt/b --dry-run\n  moldau disk drain 1 /mnt/b",
		Args:    command.Args(2, 2, "a broker id and a directory, as moldau disk ls shows them"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			brokers, err := command.ParseNodeIDs(args[:1])
			if err != nil {
				return err
			}
			return reassign.WithClient(cmd.Context(), &flags.Client, func(m *reassign.Client) error {
				d := &drain{Client: m, flags: &flags, broker: brokers[0], dir: path.Clean(args[1])}
				if flags.Cancel {
					return d.cancel(cmd.Context())
				}
				return d.run(cmd.Context())
			})
		}),
	}
	flags.Add(cmd, "cancel the unfinished moves, and let the directory have replicas again")
	cmd.ValidArgsFunction = command.FirstArgument(flags.Client.CompleteBrokers)
	return cmd
}

// drain is one run of the command.
type drain struct {
	*reassign.Client
	flags  *reassign.Flags
	broker int32
	dir    string
}

func (d *drain) String() string { return fmt.Sprintf("%s on broker %d", d.dir, d.broker) }

func (d *drain) cancelCommand() string {
	return fmt.Sprintf("moldau disk drain %d %s --cancel", d.broker, prose.ShellWord(d.dir))
}

func (d *drain) run(ctx context.Context) error {
	var planned admin.DataDir
	err := d.Request(ctx, func(ctx context.Context, adm *kadm.Client) (err error) {
		if planned, err = d.plan(ctx); err != nil {
			return err
		}
		return d.alter(ctx, adm, kadm.AppendConfig)
	})
	switch {
	case err != nil:
		return reassign.ExplainInterrupt(ctx, fmt.Errorf("cannot drain %s: %w", d, err), "the drain may have begun; check with moldau disk ls")
	case d.flags.DryRun:
		return d.print(stateDryRun, planned, planned)
	case d.flags.NoWait:
		return d.print(stateStarted, planned, planned)
	}
	emptied, err := d.await(ctx, planned.ReplicaBytes)
	if err != nil {
		err = fmt.Errorf("the drain of %s has not finished: %w", d, err)
		return reassign.ExplainInterrupt(ctx, err, "the drain goes on; follow it with moldau disk ls, or end it with "+d.cancelCommand())
	}
	return d.print(stateFinished, planned, emptied)
}

// plan returns the directory with the moves that would empty it, or why there are none.
func (d *drain) plan(ctx context.Context) (admin.DataDir, error) {
	all, _, err := admin.ListDataDirs(ctx, d.Kafka, d.Kafka, []int32{d.broker})
	if err != nil {
		return admin.DataDir{}, err
	}
	dir, err := d.describe(ctx, d.dir)
	switch {
	case err != nil:
	case !dir.Detailed:
		err = errors.New("the broker is Apache Kafka or an earlier release of Moldau; upgrade it, or use kafka-reassign-partitions")
	case len(all) == 1:
		err = fmt.Errorf("it is the broker's only directory; add another one to log.dirs, or empty the broker with moldau cluster drain %d", d.broker)
	case dir.State == admin.DirOffline:
		err = errOffline
	case dir.Halted:
		err = errors.New(dir.Stuck)
	case dir.NoRoom:
		err = fmt.Errorf("%s; make room there, add a directory to log.dirs, or send replicas to other brokers with moldau partition move", dir.Stuck)
	default:
		err = d.checkLevel(ctx)
	}
	return dir, err
}

// checkLevel gives the cause in place of a controller of an earlier release, which does not know the config.
func (d *drain) checkLevel(ctx context.Context) error {
	members, err := admin.DescribeMembers(ctx, d.Kafka)
	if err != nil {
		return err
	}
	own := slices.DeleteFunc(members.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID != d.broker })
	levels, _ := admin.FinalizedFeatures(admin.DescribeFeatures(ctx, d.Kafka, own))
	if level, known := levels[admin.VersionFeature]; known && level < drainLevel {
		return fmt.Errorf("that needs %s %d, and the cluster has %d; upgrade every node, and run moldau cluster upgrade", admin.VersionFeature, drainLevel, level)
	}
	return nil
}

var errOffline = errors.New("the directory has failed, so its replicas cannot be read; see docs/operate/recovery.md#disk-failures")

// describe returns the directory. asDrained is as balance.DirsQuery.Drain.
func (d *drain) describe(ctx context.Context, asDrained string) (admin.DataDir, error) {
	all, err := admin.DescribeDataDirs(ctx, d.Kafka, d.broker, asDrained)
	if err != nil {
		return admin.DataDir{}, err
	}
	var names []string
	for _, dir := range all {
		if dir.Dir == d.dir {
			return dir, nil
		}
		names = append(names, dir.Dir)
	}
	return admin.DataDir{}, fmt.Errorf("%w, which are %s", errNoSuchDir, strings.Join(names, ", "))
}

// alter adds the directory to drained.log.dirs or removes it, so that two commands do not overwrite each other.
func (d *drain) alter(ctx context.Context, adm *kadm.Client, op kadm.IncrementalOp) error {
	send := adm.AlterBrokerConfigs
	if d.flags.DryRun {
		send = adm.ValidateAlterBrokerConfigs
	}
	results, err := send(ctx, []kadm.AlterConfig{{Op: op, Name: balance.DrainedDirsConfig, Value: &d.dir}}, d.broker)
	for _, r := range results {
		if refusal, ok := errors.AsType[*kerr.Error](r.Err); ok {
			return admin.ResponseError(refusal.Code, &r.ErrMessage)
		}
	}
	return err
}

// await shows the progress until the directory is empty. Like the drain, it outlasts a restart of the broker.
func (d *drain) await(ctx context.Context, totalBytes int64) (dir admin.DataDir, err error) {
	bar := &progress{ProgressBar: d.Env.NewProgressBar(), totalBytes: totalBytes}
	defer bar.Clear()
	knownBy := time.Now().Add(d.Timeout) // the broker may hear of the config after the controller has answered
	for {
		err = d.Request(ctx, func(ctx context.Context, _ *kadm.Client) (err error) {
			dir, err = d.describe(ctx, "")
			return err
		})
		switch {
		case ctx.Err() != nil || errors.Is(err, errNoSuchDir) || errors.Is(err, kerr.ClusterAuthorizationFailed):
			return dir, cmp.Or(err, ctx.Err())
		case err != nil:
			bar.waitFor(fmt.Sprintf("broker %d does not respond", d.broker))
			d.Kafka.ForceMetadataRefresh()
		case dir.State == admin.DirOffline:
			return dir, errOffline
		case dir.Emptied():
			return dir, nil
		case dir.Drain && dir.Halted:
			return dir, errors.New(dir.Stuck)
		case dir.NoRoom && len(dir.Moves) == 0:
			return dir, fmt.Errorf("%s; it goes on once there is room, or end it with %s", dir.Stuck, d.cancelCommand())
		case dir.Drain:
			knownBy = time.Time{}
			bar.update(dir)
		case time.Now().After(knownBy):
			return dir, errors.New("it was cancelled")
		}
		if !kclient.Sleep(ctx, pollInterval) {
			return dir, ctx.Err()
		}
	}
}

// cancel also works for a directory that has left log.dirs.
func (d *drain) cancel(ctx context.Context) error {
	var before admin.DataDir
	err := d.Request(ctx, func(ctx context.Context, adm *kadm.Client) error {
		drained, err := d.drainedDirs(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(drained, func(dir string) bool { return path.Clean(dir) == d.dir })
		if i < 0 {
			return fmt.Errorf("it is not one of the broker's %s, which are %q", balance.DrainedDirsConfig, drained)
		}
		if before, err = d.describe(ctx, ""); err != nil && !errors.Is(err, errNoSuchDir) {
			return err
		}
		d.dir = drained[i]
		return d.alter(ctx, adm, kadm.SubtractConfig)
	})
	if err != nil {
		return fmt.Errorf("cannot cancel the drain of %s: %w", d, err)
	}
	return d.print(stateCancelled, before, before)
}

func (d *drain) drainedDirs(ctx context.Context) (dirs []string, err error) {
	configs, err := admin.DescribeConfigs(ctx, d.Kafka, admin.Resource{Kind: admin.BrokerResource, Name: strconv.Itoa(int(d.broker))})
	for _, c := range configs {
		if c.Name == balance.DrainedDirsConfig && c.Value != nil && *c.Value != "" {
			for dir := range strings.SplitSeq(*c.Value, ",") {
				dirs = append(dirs, strings.TrimSpace(dir))
			}
		}
	}
	return dirs, err
}
