package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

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
partitions take over what the bucket has beyond their metadata. After a restore, tiering is turned back on for
topics that have records in the bucket, and retention and compaction pause until you have checked the configs.

A partition that has other records than the bucket at the same offsets stops tiering, and keeps both. Claim again
with --keep to choose: the other side's records from the first conflict on are deleted. If a copy of this cluster
has written to the bucket, --keep local drops all that it wrote.

--accept-loss gives up the records whose objects are lost, and no others. It also works on a bucket that the cluster owns.

The command first shows what it would do. It asks on a terminal; elsewhere it changes nothing without --yes.`

// anyBroker is the value of --broker if it is not given.
const anyBroker = -1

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
	Claimed bool     `json:"claimed"`
	Tiered  []string `json:"tiered,omitempty"` // the topics for which tiering was turned back on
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
	cmd.Flags().BoolVar(&c.acceptLoss, "accept-loss", false, "give up the uploaded records that the bucket has lost")
	cmd.Flags().StringVar(&c.keep, "keep", "", "the records that stay if a partition and the bucket conflict: bucket or local")
	cmd.Flags().BoolVarP(&c.yes, "yes", "y", false, "claim without asking")
	c.client.Add(cmd)
	c.output.Add(cmd, "text", "json")
	return cmd
}

func (c *bucketClaim) run(ctx context.Context) error {
	if _, valid := keepEffects[c.keep]; !valid {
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
	printLines(w, c.effects(&chosen.Preview))
	result := claimResult{BucketPreview: chosen}
	if err = c.confirm(ctx, &chosen.Preview); err == nil {
		// The time that the operator takes to answer does not count towards --timeout.
		err = c.client.WithSeed(ctx, func(ctx context.Context, client *kgo.Client, _ kmsg.Requestor) error {
			return c.claim(ctx, client, &result)
		})
	}
	if result.Claimed {
		printLines(w, claimOutcome(&result))
	}
	if c.output.JSON() {
		return errors.Join(err, display.PrintJSON(c.env.Stdout, result))
	}
	return err
}

// claim claims the bucket, and turns tiering back on for the topics whose beginning is only there.
func (c *bucketClaim) claim(ctx context.Context, client *kgo.Client, result *claimResult) error {
	if err := admin.ClaimBucket(ctx, client, result.Broker, c.acceptLoss, c.keep); err != nil {
		return err
	}
	result.Claimed = true
	var errs []error
	for _, topic := range c.topicsToTier(&result.Preview) {
		resource := admin.Resource{Kind: admin.TopicResource, Name: topic}
		if err := admin.AlterConfigs(ctx, client, resource, map[string]*string{"remote.storage.enable": new("true")}, false); err != nil {
			errs = append(errs, fmt.Errorf("the bucket is claimed, but remote.storage.enable=true cannot be set on topic %q: %w", topic, err))
			continue
		}
		result.Tiered = append(result.Tiered, topic)
	}
	return errors.Join(errs...)
}

// topicsToTier returns the topics that were tiered after the backup. With --keep local, it was a copy
// of the cluster that tiered them, or the operator does not want the bucket's state.
func (c *bucketClaim) topicsToTier(p *bucketclaim.Preview) (topics []string) {
	for _, s := range p.Strays {
		if s.Exists && c.keep != bucketclaim.KeepLocal {
			topics = append(topics, s.Topic)
		}
	}
	return slices.Compact(topics)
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
