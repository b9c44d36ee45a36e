package cli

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

	"github.com/moldau/moldau/internal/metadata"
)

// upgradeResult is cluster upgrade -o json.
type upgradeResult struct {
	DryRun   bool             `json:"dry_run"`
	Features []featureUpgrade `json:"features"`
}

func (p *Program) clusterUpgrade() *cobra.Command {
	client, output := clientFlags{p: p}, outputFlag{}
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Finalize all features after every node has been upgraded",
		Long: `Finalize all features at the highest level that the nodes support. Run it once every node runs the new release.

Until then the cluster writes only what the previous release can read, so that you can go back. Afterwards you cannot.
Nothing is changed while a node is down or still runs an older release. Running it again is safe.`,
		Example: "  moldau cluster upgrade --dry-run\n  moldau cluster upgrade",
		Args:    names(0, 0, "no arguments"),
		RunE: run(func(cmd *cobra.Command, _ []string) error {
			return client.answering(cmd.Context(), func(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) error {
				plan, err := upgradeCluster(ctx, client, broker, dryRun)
				if err != nil {
					return err
				}
				if output.json() {
					return printJSON(p.Stdout, upgradeResult{dryRun, plan.features})
				}
				return p.printUpgrade(plan, dryRun)
			})
		}),
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check the upgrade and print what it would finalize, without changing anything")
	client.add(cmd)
	output.add(cmd, "table", "json")
	return cmd
}

func upgradeCluster(ctx context.Context, client *kgo.Client, broker kmsg.Requestor, dryRun bool) (upgradePlan, error) {
	members, err := describeMembers(ctx, broker)
	if err != nil {
		return upgradePlan{}, err
	}
	asking, cancel := halfTime(ctx)
	defer cancel()
	brokers := describeFeatures(asking, client, members.Brokers)
	plan := planUpgrade(members.Brokers, brokers)
	switch {
	case len(plan.features) == 0:
		return plan, whyNoFeatures(brokers)
	case len(plan.blockers) > 0:
		var text strings.Builder
		for _, b := range plan.blockers {
			fmt.Fprintf(&text, "\n- %s; %s", b.What, b.Do)
		}
		return plan, fmt.Errorf("the upgrade cannot be finalized yet, and nothing was changed:%s", text.String())
	case len(plan.pending()) == 0:
		return plan, nil
	}
	return plan, finalizeFeatures(ctx, broker, plan.pending(), dryRun)
}

// whyNoFeatures explains why no broker reported moldau.version.
func whyNoFeatures(brokers []brokerFeatures) error {
	why := "every broker is fenced"
	for _, b := range brokers {
		if b.err == nil {
			return fmt.Errorf("this is not a Moldau cluster: broker %d has no feature %s; nothing was changed. For Apache Kafka, use kafka-features.sh",
				b.id, metadata.VersionFeature)
		}
		why = fmt.Sprintf("broker %d: %v", b.id, b.err)
	}
	return fmt.Errorf("no broker reported its features (%s), and nothing was changed; run moldau cluster health", why)
}

// finalizeFeatures sends one request, which the controller applies entirely or not at all.
func finalizeFeatures(ctx context.Context, broker kmsg.Requestor, features []featureUpgrade, dryRun bool) error {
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
		err = brokerError(resp.ErrorCode, resp.ErrorMessage)
	}
	switch {
	case err == nil:
		return nil
	case resp != nil && errors.Is(kerr.ErrorForCode(resp.ErrorCode), kerr.InvalidUpdateVersion):
		return fmt.Errorf("the controller rejected the upgrade, and nothing was changed: %w", err)
	}
	return fmt.Errorf("the controller did not confirm the upgrade: %w; check moldau cluster health, then run this command again", err)
}

func (p *Program) printUpgrade(plan upgradePlan, dryRun bool) error {
	tab := newTable(p.Stdout, "FEATURE", "FROM", "TO")
	for _, f := range plan.features {
		tab.row(f.Name, f.From, f.To)
	}
	if err := tab.flush(); err != nil {
		return err
	}
	summary := "The upgrade is finalized."
	switch {
	case len(plan.pending()) == 0:
		summary = "Nothing to finalize: every feature is at the highest level that the brokers support."
	case dryRun:
		summary = "Dry run: nothing was changed. The upgrade can be finalized, which cannot be undone."
	}
	_, err := fmt.Fprintf(p.Stdout, "\n%s\n", summary)
	return err
}
