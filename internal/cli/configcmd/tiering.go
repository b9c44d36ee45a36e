package configcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// YesUsage is the help of the flag that skips the question of ConfirmTiering.
const YesUsage = "do not ask before deleting tiered records; a script needs it to turn tiered storage off"

var errUntieringNotAccepted = errors.New("nothing was changed; to turn tiered storage off and delete these records, run the command again with --yes")

// A tieringReview warns of what one change of configs does to tiered topics.
type tieringReview struct {
	env     *command.Env
	values  map[string]*string
	deletes bool // records in the bucket
	untiers bool
}

// ConfirmTiering says what a change of configs deletes from the bucket. If ask is set, it asks on a
// terminal, and elsewhere refuses to turn tiered storage off. It returns the brokers' error if they
// would reject the change.
func ConfirmTiering(ctx context.Context, brokers *remote.Brokers, resources []admin.Resource, values map[string]*string, ask bool) error {
	if !slices.ContainsFunc(slices.Collect(maps.Keys(values)), tieringConfigs.MatchString) {
		return nil
	}
	review := tieringReview{env: brokers.Env, values: values}
	err := brokers.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
		for _, r := range resources {
			if err := review.resource(ctx, client, r); err != nil {
				return err
			}
		}
		return nil
	})
	switch {
	case err != nil || !review.deletes || !ask:
		return err
	case review.untiers && !brokers.Env.Interactive():
		return errUntieringNotAccepted
	}
	// The question is asked without a connection, so that --timeout does not run meanwhile.
	return brokers.Env.Confirm(ctx, "Delete these records? This cannot be undone.")
}

func (v *tieringReview) resource(ctx context.Context, client *kgo.Client, r admin.Resource) error {
	if _, err := Alter(ctx, client, r, v.values, true); err != nil {
		return err
	}
	switch r.Kind {
	case admin.TopicResource:
		return v.topic(ctx, client, r)
	case admin.ClusterResource, admin.BrokerResource:
		// Changing a default needs no rights on topics, so this must not fail the command.
		if err := v.defaults(ctx, client, r); err != nil {
			v.warn("cannot tell what this deletes from tiered topics: %v", err)
		}
	}
	return nil
}

func (v *tieringReview) warn(format string, args ...any) {
	fmt.Fprintf(v.env.Stderr, "warning: "+format+"\n", args...)
}

func (v *tieringReview) topic(ctx context.Context, client *kgo.Client, r admin.Resource) error {
	configs, err := admin.DescribeConfigs(ctx, client, r)
	if err != nil {
		return err
	}
	change := newTopicChange(configs, r.Kind, v.values)
	was, is := change.before.Tiered(), change.after.Tiered()
	WarnOfLocalRetention(v.env, r.Name, is, v.values)
	if is && !was && admin.IsTrue(new(change.after[deleteOnDisable])) {
		v.warn("topic %q has %s=true, so any client that turns tiered storage off deletes its records in the bucket; unset that config", r.Name, deleteOnDisable)
	}
	if _, named := v.values[admin.TieredConfig]; named && !is {
		return v.untiering(ctx, client, r.Name)
	}
	losses := change.losses()
	if len(losses) == 0 {
		return nil
	}
	usage, err := admin.DescribeRemoteUsage(ctx, client, r.Name)
	if usage == nil || usage.Bytes == 0 && usage.Unreported == 0 {
		return err
	}
	v.deletes = true
	for _, loss := range losses {
		v.warn("topic %q is tiered, and %s; this applies to %s", r.Name, loss, usage)
	}
	return nil
}

func (v *tieringReview) untiering(ctx context.Context, client *kgo.Client, topic string) error {
	usage, err := admin.DescribeUntiering(ctx, client, topic)
	if usage != "" {
		v.deletes = true
		v.untiers = true
		v.warn("turning tiered storage off for topic %q deletes %s", topic, usage)
	}
	return err
}

// defaults warns for the tiered topics that take a changed config from a broker or the cluster.
func (v *tieringReview) defaults(ctx context.Context, client *kgo.Client, r admin.Resource) error {
	topics, err := admin.FetchTopics(ctx, client, nil)
	if err != nil {
		return err
	}
	tiered, err := admin.TopicConfig(ctx, client, topics, admin.TieredConfig)
	if err != nil {
		return err
	}
	affected := make(map[string][]string) // topics by loss
	for _, topic := range slices.Sorted(maps.Keys(tiered)) {
		if !admin.IsTrue(new(tiered[topic])) {
			continue
		}
		configs, err := admin.DescribeConfigs(ctx, client, admin.Resource{Kind: admin.TopicResource, Name: topic})
		if err != nil {
			return err
		}
		for _, loss := range newTopicChange(configs, r.Kind, v.values).losses() {
			affected[loss] = append(affected[loss], topic)
		}
	}
	for _, loss := range slices.Sorted(maps.Keys(affected)) {
		v.deletes = true
		v.warn("%s; this applies to the bucket's records of %s: %s", loss, prose.Count(len(affected[loss]), "tiered topic"), prose.FirstNames(affected[loss]))
	}
	return nil
}

// WarnOfLocalRetention warns if values limit the local retention of a topic that is not tiered.
func WarnOfLocalRetention(env *command.Env, topic string, tiered bool, values map[string]*string) {
	for _, name := range []string{"local.retention.ms", "local.retention.bytes"} {
		if value := values[name]; !tiered && value != nil && *value != "-2" {
			fmt.Fprintf(env.Stderr, "warning: %s has no effect on topic %q, which is not tiered; set %s=true to move older records to the bucket\n",
				name, topic, admin.TieredConfig)
		}
	}
}
