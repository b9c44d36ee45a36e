package backupcmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// listedDefault is how many points the table has without --count.
const listedDefault = 20

func backupList(env *command.Env, from BucketFlags) *cobra.Command {
	brokers, output := remote.Brokers{Env: env}, command.OutputFlag{}
	var atFlag string
	var count uint
	cmd := &cobra.Command{
		Use:     "ls",
		Aliases: []string{"list"},
		Short:   "List the restore points",
		Long: `List the last restore points, oldest first. With --at, the last row is the point that a restore to that time uses.
With --from or --config, the command reads the bucket itself, and needs no cluster.`,
		Example: "  moldau backup ls --at -2h\n  moldau backup ls --from s3://example-logs/production",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			at, err := command.RestoreTimeFlag(cmd, atFlag)
			if err != nil {
				return err
			}
			var all []backupapi.Point
			if from.Given(cmd) {
				all, err = listBucket(cmd.Context(), env, from)
			} else {
				var outcome backupapi.Outcome
				outcome, err = send(cmd.Context(), &brokers, backupapi.Command{Op: backupapi.OpList}, "listing the restore points")
				all = outcome.Points
			}
			switch {
			case err != nil:
				return err
			case !output.JSON():
				return printPoints(env, all, lastPoints(all, at, count), time.Now())
			case !cmd.Flags().Changed("count"):
				count = 0
			}
			return display.PrintJSON(env.Stdout, append([]backupapi.Point{}, lastPoints(all, at, count)...))
		}),
	}
	brokers.Add(cmd)
	from.Add(cmd)
	output.Add(cmd, "table", "json")
	addTimeFlag(cmd, &atFlag, "leave out the points after this time")
	cmd.Flags().UintVarP(&count, "count", "n", listedDefault, "how many points to list; 0 for all, which is the default with -o json")
	return cmd
}

// listBucket fails if there is no point, since a misspelt prefix looks the same.
func listBucket(ctx context.Context, env *command.Env, from BucketFlags) (points []backupapi.Point, err error) {
	err = from.With(env, func(b *bucket.Bucket, url string) error {
		all, err := b.Points(ctx)
		if err == nil && len(all) == 0 {
			return fmt.Errorf("%s has no restore point; check that it is the remote.storage.url of a cluster with backup.enable=true", url)
		}
		for _, id := range all {
			points = append(points, backupapi.Point{Number: id.Number, Time: time.UnixMilli(id.TimeMs).UTC()})
		}
		return err
	})
	return points, err
}

// lastPoints returns the last count points that are not after at. Zero values set no limit.
func lastPoints(all []backupapi.Point, at time.Time, count uint) []backupapi.Point {
	if later := slices.IndexFunc(all, func(p backupapi.Point) bool { return p.Time.After(at) }); later >= 0 && !at.IsZero() {
		all = all[:later]
	}
	if count > 0 && count < uint(len(all)) {
		all = all[uint(len(all))-count:]
	}
	return all
}

func printPoints(env *command.Env, all, listed []backupapi.Point, now time.Time) error {
	tab := display.NewTable(env.Stdout, "POINT", "TIME", "AGE")
	for _, p := range listed {
		tab.Row(p.Number, timeText(p.Time), prose.Duration(now.Sub(p.Time)))
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	switch {
	case len(all) == 0:
		fmt.Fprintln(env.Stderr, "There is no restore point; moldau backup status says why.")
	case len(listed) < len(all):
		fmt.Fprintf(env.Stderr, "Listed %d of %s, which go from %s to %s. --at and --count select others.\n",
			len(listed), prose.Count(len(all), "point"), timeText(all[0].Time), timeText(all[len(all)-1].Time))
	}
	return nil
}
