package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/restore"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/bucket"
)

var errUnsound = errors.New("the point cannot be restored in full; if objects are damaged, restore them from earlier versions if the bucket keeps them, " +
	"or verify another point with --at (docs/operate/backup.md#watching-it)")

// verifyResult is backup verify -o json.
type verifyResult struct {
	Sound bool `json:"sound"`
	backupapi.Verification
}

func backupVerify(env *command.Env, from BucketFlags) *cobra.Command {
	brokers, output := remote.Brokers{Env: env}, command.OutputFlag{}
	var atFlag string
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Read a restore point back and check it",
		Long: `Download all of a restore point, and check it. The exit status is 1 if it cannot be restored in full.

A broker does the work, for as long as it takes unless --timeout is given. With --from or --config, the command
reads the bucket itself, and needs no cluster. It writes nothing either way.`,
		Example: "  moldau backup verify\n  moldau backup verify --from s3://example-logs/production --key-file backup.key --at -1d",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			at, err := command.RestoreTimeFlag(cmd, atFlag)
			if err != nil {
				return err
			}
			var outcome backupapi.Outcome
			if from.Given(cmd) {
				outcome.Verified, err = verifyBucket(cmd.Context(), env, from, at)
			} else {
				outcome, err = send(cmd.Context(), &brokers, backupapi.Command{Op: backupapi.OpVerify, At: at}, "reading the restore point back")
			}
			if err != nil {
				return err
			}
			result := verifyResult{Sound: len(outcome.Verified.Problems) == 0, Verification: *outcome.Verified}
			if output.JSON() {
				err = display.PrintJSON(env.Stdout, result)
			} else {
				printVerification(env.Stdout, result)
			}
			if !result.Sound {
				return errors.Join(err, errUnsound)
			}
			return err
		}),
	}
	brokers.Add(cmd)
	from.Add(cmd)
	output.Add(cmd, "text", "json")
	addTimeFlag(cmd, &atFlag, "verify the last point up to this time, instead of the newest")
	return cmd
}

func verifyBucket(ctx context.Context, env *command.Env, from BucketFlags, at time.Time) (*backupapi.Verification, error) {
	var v restore.Verdict
	err := from.With(env, func(b *bucket.Bucket, url string) error {
		point, err := restore.Select(ctx, b, at)
		if err != nil {
			return fmt.Errorf("%s: %w", url, err)
		}
		bar := env.NewProgressBar()
		defer bar.Close()
		v, err = restore.Verify(ctx, b, point, func(done, total int64) {
			bar.Set(done, total, fmt.Sprintf("read %s of %s", prose.Bytes(done), prose.Bytes(total)))
		})
		return err
	})
	return &v.Verification, err
}

func printVerification(w io.Writer, r verifyResult) {
	verdict := "is sound"
	if !r.Sound {
		verdict = "is NOT sound"
	}
	fmt.Fprintf(w, "Restore point %s %s: %s, %s, %s.\n",
		pointText(r.Point), verdict, prose.Count(r.Topics, "topic"), prose.Count(r.Partitions, "partition"), prose.Bytes(r.Bytes))
	if len(r.Omitted) > 0 {
		fmt.Fprintf(w, "Left out: %s\n", display.SafeText(prose.FirstNames(omittedTexts(r.Omitted))))
	}
	for _, note := range r.Notes {
		fmt.Fprintf(w, "Note: %s\n", display.SafeText(note))
	}
	for _, problem := range r.Problems {
		fmt.Fprintf(w, "- %s\n", display.SafeText(problem))
	}
}
