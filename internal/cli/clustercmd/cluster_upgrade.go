package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// upgradeResult is cluster upgrade -o json.
type upgradeResult struct {
	DryRun   bool                   `json:"dry_run"`
	Features []admin.FeatureUpgrade `json:"features"`
}

func clusterUpgrade(env *command.Env) *cobra.Command {
	client, output := remote.Brokers{Env: env}, command.OutputFlag{}
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Finalize all features after every node has been upgraded",
		Long: `Finalize all features at the highest level that the nodes support. Run it once every node runs the new release.

Until then the cluster writes only what the previous release can read, so that you can go back. Afterwards you cannot.
Nothing is changed while a node is down or still runs an older release. Running it again is safe.`,
		Example: "  moldau cluster upgrade --dry-run\n  moldau cluster upgrade",
		Args:    command.Args(0, 0, "no arguments"),
		RunE: command.Run(func(cmd *cobra.Command, _ []string) error {
			return client.WithSeed(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				plan, err := upgradeCluster(ctx, client, broker, dryRun)
				if err != nil {
					return err
				}
				if output.JSON() {
					return display.PrintJSON(env.Stdout, upgradeResult{dryRun, plan.Features})
				}
				return printUpgrade(env, plan, dryRun)
			})
		}),
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check the upgrade and print what it would finalize, without changing anything")
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	return cmd
}

func upgradeCluster(ctx context.Context, client *kgo.Client, broker kmsg.Requestor, dryRun bool) (admin.UpgradePlan, error) {
	members, err := admin.DescribeMembers(ctx, broker)
	if err != nil {
		return admin.UpgradePlan{}, err
	}
	asking, cancel := admin.HalfTime(ctx)
	defer cancel()
	brokers := admin.DescribeFeatures(asking, client, members.Brokers)
	plan := admin.PlanUpgrade(members.Brokers, brokers)
	switch {
	case len(plan.Features) == 0:
		return plan, whyNoFeatures(brokers)
	case len(plan.Blockers) > 0:
		var text strings.Builder
		for _, b := range plan.Blockers {
			fmt.Fprintf(&text, "\n- %s; %s", b.What, b.Do)
		}
		return plan, fmt.Errorf("the upgrade cannot be finalized yet, and nothing was changed:%s", text.String())
	case len(plan.Pending()) == 0:
		return plan, nil
	}
	return plan, finalizeFeatures(ctx, broker, plan.Pending(), dryRun)
}

// whyNoFeatures explains why no broker reported moldau.version.
func whyNoFeatures(brokers []admin.BrokerFeatures) error {
	why := "every broker is fenced"
	for _, b := range brokers {
		if b.Err == nil {
			return fmt.Errorf("this is not a Moldau cluster: broker %d has no feature %s; nothing was changed. For Apache Kafka, use kafka-features.sh",
				b.ID, admin.VersionFeature)
		}
		why = fmt.Sprintf("broker %d: %v", b.ID, b.Err)
	}
	return fmt.Errorf("no broker reported its features (%s), and nothing was changed; run moldau cluster health", why)
}

// finalizeFeatures sends one request, which the controller applies entirely or not at all.
func finalizeFeatures(ctx context.Context, broker kmsg.Requestor, features []admin.FeatureUpgrade, dryRun bool) error {
	const upgradeType = 1
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = dryRun
	if deadline, ok := ctx.Deadline(); ok {
		// The broker gives up first, so that its reason arrives in time.
		req.TimeoutMillis = int32(time.Until(deadline).Milliseconds() * 9 / 10)
	}
	for _, f := range features {
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature, u.MaxVersionLevel, u.UpgradeType = f.Name, f.To, upgradeType
		req.FeatureUpdates = append(req.FeatureUpdates, u)
	}
	resp, err := req.RequestWith(ctx, broker)
	if err == nil {
		err = admin.ResponseError(resp.ErrorCode, resp.ErrorMessage)
	}
	switch {
	case err == nil:
		return nil
	case resp != nil && errors.Is(kerr.ErrorForCode(resp.ErrorCode), kerr.InvalidUpdateVersion):
		return fmt.Errorf("the controller rejected the upgrade, and nothing was changed: %w", err)
	}
	return fmt.Errorf("the controller did not confirm the upgrade: %w; check moldau cluster health, then run this command again", err)
}

func printUpgrade(env *command.Env, plan admin.UpgradePlan, dryRun bool) error {
	tab := display.NewTable(env.Stdout, "FEATURE", "FROM", "TO")
	for _, f := range plan.Features {
		tab.Row(f.Name, f.From, f.To)
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	summary := "The upgrade is finalized."
	switch {
	case len(plan.Pending()) == 0:
		summary = "Nothing to finalize: every feature is at the highest level that the brokers support."
	case dryRun:
		summary = "Dry run: nothing was changed. The upgrade can be finalized, which cannot be undone."
	}
	_, err := fmt.Fprintf(env.Stdout, "\n%s\n", summary)
	return err
}
