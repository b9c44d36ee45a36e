package configcmd

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// YesUsage is the help of the flag that skips the question of ConfirmUntiering.
const YesUsage = "do not ask for confirmation on a terminal before turning tiered storage off"

// ConfirmUntiering says what a change of topic configs deletes by turning tiered storage off, and asks
// for confirmation if ask is set. It returns the brokers' error if they would reject the change.
func ConfirmUntiering(ctx context.Context, brokers *remote.Brokers, topics []string, values map[string]*string, ask bool) error {
	if value, changed := values[admin.TieredConfig]; !changed || admin.IsTrue(value) {
		return nil
	}
	deletes := false
	err := brokers.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		for _, topic := range topics {
			if _, err := Alter(ctx, client, admin.Resource{Kind: admin.TopicResource, Name: topic}, values, true); err != nil {
				return err
			}
			usage, err := admin.DescribeUntiering(ctx, client, topic)
			if err != nil {
				return err
			}
			if usage != "" {
				deletes = true
				fmt.Fprintf(brokers.Env.Stderr, "warning: turning tiered storage off for topic %q deletes %s\n", topic, usage)
			}
		}
		return nil
	})
	if err != nil || !deletes || !ask {
		return err
	}
	// The question is asked without a connection, so that --timeout does not run meanwhile.
	return brokers.Env.Confirm(ctx, "Delete these records? This cannot be undone.")
}
