package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
)

const claimBucketHelp = `Make this cluster the owner of its tiered storage bucket.

A cluster claims an unused bucket by itself. It stops uploading and deleting if the bucket has another owner or
none: after its metadata was restored from a backup, if a copy of it or another cluster uses the same prefix, or
if the bucket was emptied. A claim settles that. Every other cluster that uses the bucket stops writing to it, and
partitions take over what the bucket has beyond their metadata. After a restore, retention and compaction pause
until you have checked the topics' configs.

A partition that has other records than the bucket at the same offsets stops tiering, and keeps both. Claim again
with --keep to choose: the other side's records from the first conflict on are deleted.

The command first shows what it would fence. It asks on a terminal; elsewhere it changes nothing without --yes.`

// anyBroker is the value of --broker if it is not given.
const anyBroker = -1

// keepEffects has what the preview says for each value of --keep.
var keepEffects = map[string]string{
	"":                     "",
	bucketclaim.KeepBucket: "Where a partition conflicts with the bucket, the records that were written since the restore are deleted.\n",
	bucketclaim.KeepLocal:  "Where a partition conflicts with the bucket, the bucket's records beyond the backup are deleted.\n",
}

// bucketClaim is one run of cluster claim-bucket.
type bucketClaim struct {
	env        *command.Env
	client     remote.Brokers
	output     command.OutputFlag
	broker     int32
	acceptLoss bool
	keep       string
	yes        bool
}

// claimResult is cluster claim-bucket -o json. The preview is of the bucket before the claim.
type claimResult struct {
	admin.BucketPreview
	Claimed bool `json:"claimed"`
}

func clusterClaimBucket(env *command.Env) *cobra.Command {
	c := &bucketClaim{env: env, client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:     "claim-bucket",
		Short:   "Make this cluster the owner of its tiered storage bucket",
		Long:    claimBucketHelp,
		Example: "  moldau cluster claim-bucket\n  moldau cluster claim-bucket --broker 2 --yes",
		Args:    command.Args(0, 0, "no arguments"),
		RunE:    command.Run(func(cmd *cobra.Command, _ []string) error { return c.run(cmd.Context()) }),
	}
	cmd.Flags().Int32Var(&c.broker, "broker", anyBroker, "claim the bucket of this broker, if brokers see different ones")
	cmd.Flags().BoolVar(&c.acceptLoss, "accept-loss", false, "claim the bucket although it lacks uploaded records")
	cmd.Flags().StringVar(&c.keep, "keep", "", "the records that stay if a partition and the bucket conflict: bucket or local")
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "claim without asking")
	c.client.Add(cmd)
	c.output.Add(cmd, "text", "json")
	return cmd
}

func (c *bucketClaim) run(ctx context.Context) error {
	effect, valid := keepEffects[c.keep]
	if !valid {
		return command.Advisedf("--keep is %q, but must be bucket or local", c.keep)
	}
	chosen, err := c.preview(ctx)
	if err != nil {
		return err
	}
	w := c.env.Stdout
	if c.output.JSON() {
		w = c.env.Stderr
	}
	printClaimEffect(w, &chosen.Preview)
	fmt.Fprint(w, effect)
	if err = c.confirm(ctx, &chosen.Preview); err == nil {
		// The time that the operator takes to answer does not count towards --timeout.
		err = c.client.WithSeed(ctx, func(ctx context.Context, client *kgo.Client, _ kmsg.Requestor) error {
			return admin.ClaimBucket(ctx, client, chosen.Broker, c.acceptLoss, c.keep)
		})
	}
	if c.output.JSON() {
		return errors.Join(err, display.PrintJSON(c.env.Stdout, claimResult{BucketPreview: chosen, Claimed: err == nil}))
	}
	if err == nil {
		fmt.Fprintln(w, "Claimed the bucket. Check the result with moldau cluster health.")
	}
	return err
}

func (c *bucketClaim) preview(ctx context.Context) (chosen admin.BucketPreview, err error) {
	err = c.client.WithSeed(ctx, func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
		members, err := admin.DescribeMembers(ctx, broker)
		if err != nil {
			return err
		}
		asked := slices.DeleteFunc(members.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool {
			return c.broker != anyBroker && b.NodeID != c.broker
		})
		chosen, err = chooseBucket(admin.PreviewBuckets(ctx, client, asked))
		return err
	})
	return chosen, err
}

// chooseBucket returns the first preview, if all brokers see the same.
func chooseBucket(all []admin.BucketPreview) (admin.BucketPreview, error) {
	if len(all) == 0 {
		return admin.BucketPreview{}, errors.New("no such broker is up; moldau cluster brokers lists them")
	}
	first := all[0]
	if !slices.ContainsFunc(all, func(p admin.BucketPreview) bool { return p.Err == nil }) {
		return first, first.Err
	}
	differs := func(p admin.BucketPreview) bool {
		return p.Err != nil || p.URL != first.URL || p.State != first.State || p.Owner != first.Owner
	}
	if !slices.ContainsFunc(all, differs) {
		return first, nil
	}
	var lines strings.Builder
	for _, p := range all {
		if p.Err != nil {
			fmt.Fprintf(&lines, "\n- broker %d: %v", p.Broker, p.Err)
		} else {
			fmt.Fprintf(&lines, "\n- broker %d: %s %s", p.Broker, p.URL, bucketState(&p.Preview))
		}
	}
	return first, fmt.Errorf("the brokers do not see the same bucket, and nothing was changed; give all of them the same remote.storage.url, "+
		"or choose one with --broker:%s", lines.String())
}

func bucketState(p *bucketclaim.Preview) string {
	renewed := p.Renewed.UTC().Format(time.RFC3339)
	switch p.State {
	case bucketclaim.Ours:
		return "belongs to this cluster"
	case bucketclaim.Unowned:
		return "has no owner"
	case bucketclaim.OtherCluster:
		return fmt.Sprintf("belongs to cluster %s, which last renewed its claim at %s", p.Owner, renewed)
	case bucketclaim.Diverged:
		return "was last claimed at " + renewed + " with this cluster's id, but other metadata"
	}
	return "has an owner that cannot be read"
}

func printClaimEffect(w io.Writer, p *bucketclaim.Preview) {
	fmt.Fprintln(w, display.SafeText(fmt.Sprintf("Bucket %s %s.", p.URL, bucketState(p))))
	fenced := "any other cluster that uses it"
	switch p.State {
	case bucketclaim.OtherCluster:
		fenced = "cluster " + p.Owner
	case bucketclaim.Ours, bucketclaim.Diverged:
		fenced = "any copy of this cluster"
	}
	fmt.Fprintln(w, display.SafeText("A claim fences "+fenced+": it stops uploading, and its disks fill up."))
	if p.Missing == 0 {
		return
	}
	names := strings.Join(p.MissingNames, ", ")
	if p.Missing > len(p.MissingNames) {
		names += ", ..."
	}
	fmt.Fprintf(w, "The bucket lacks the uploaded records of %s (%s). Those that no broker has any more cannot be read.\n",
		prose.Count(p.Missing, "partition"), display.SafeText(names))
}

func (c *bucketClaim) confirm(ctx context.Context, p *bucketclaim.Preview) error {
	switch {
	case p.Missing > 0 && !c.acceptLoss:
		return errors.New("nothing was changed; correct remote.storage.url or restore the objects, or go on without them with --accept-loss")
	case c.yes:
		return nil
	case !c.env.Interactive():
		return errors.New("nothing was changed; to claim the bucket, run the command again with --yes")
	}
	return c.env.Confirm(ctx, "Claim the bucket?")
}
