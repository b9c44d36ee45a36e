package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// VersionFeature is the feature that only Moldau has.
const VersionFeature = "moldau.version"

// BrokerFeatures is what one broker reports about features (KIP-584). A missing name is level 0.
type BrokerFeatures struct {
	ID        int32
	supported map[string]int16 // the highest level of its release
	finalized map[string]int16
	epoch     int64 // of finalized; a higher one is more recent
	Err       error // why the broker reported nothing
}

// DescribeFeatures asks every broker that is not fenced, in parallel.
func DescribeFeatures(ctx context.Context, client *kgo.Client, members []kmsg.DescribeClusterResponseBroker) []BrokerFeatures {
	return askLiveBrokers(members, func(b kmsg.DescribeClusterResponseBroker) BrokerFeatures {
		resp, err := requestVersions(ctx, client, client.Broker(int(b.NodeID)))
		if err != nil {
			return BrokerFeatures{ID: b.NodeID, Err: err}
		}
		f := BrokerFeatures{ID: b.NodeID, supported: map[string]int16{}, finalized: map[string]int16{}, epoch: resp.FinalizedFeaturesEpoch}
		for _, s := range resp.SupportedFeatures {
			f.supported[s.Name] = s.MaxVersion
		}
		for _, s := range resp.FinalizedFeatures {
			f.finalized[s.Name] = s.MaxVersionLevel
		}
		return f
	})
}

func requestVersions(ctx context.Context, client *kgo.Client, broker kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	software := client.OptValues(kgo.SoftwareNameAndVersion)
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = fmt.Sprint(software[0]), fmt.Sprint(software[1])
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// FinalizedFeatures returns the most recent levels that the brokers report, by feature, and whether
// any of them is Moldau.
func FinalizedFeatures(brokers []BrokerFeatures) (levels map[string]int16, moldau bool) {
	var newest BrokerFeatures
	for _, b := range brokers {
		if b.Err == nil && (newest.finalized == nil || b.epoch > newest.epoch) {
			newest = b
		}
		if _, ok := b.supported[VersionFeature]; ok {
			moldau = true
		}
	}
	return newest.finalized, moldau
}

// FeatureUpgrade is the finalized level of a feature and the level that an upgrade gives it.
type FeatureUpgrade struct {
	Name string `json:"name"`
	From int16  `json:"from"`
	To   int16  `json:"to" doc:"Equal to from if there is nothing to finalize."`
}

// UpgradePlan is what cluster upgrade would do, and what prevents it. It covers brokers only:
// controller-only nodes are checked by the active controller when it receives the request.
type UpgradePlan struct {
	// Features has moldau.version first, because other features may depend on its new level. It is
	// empty unless a Moldau broker has responded.
	Features []FeatureUpgrade
	Blockers []Problem
}

// PlanUpgrade aims at the highest levels that any broker supports, and treats a broker that
// supports less as a blocker. Finalizing cannot be undone, so it never settles for a part.
func PlanUpgrade(members []kmsg.DescribeClusterResponseBroker, brokers []BrokerFeatures) UpgradePlan {
	highest := map[string]int16{}
	for _, b := range brokers {
		for name, level := range b.supported {
			highest[name] = max(highest[name], level)
		}
	}
	var plan UpgradePlan
	finalized, moldau := FinalizedFeatures(brokers)
	if !moldau {
		return plan
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(highest)), func(name string) bool { return name == VersionFeature })
	for _, name := range append([]string{VersionFeature}, others...) {
		from := finalized[name]
		plan.Features = append(plan.Features, FeatureUpgrade{name, from, max(from, highest[name])})
	}
	if pending := plan.Pending(); len(pending) > 0 {
		plan.Blockers = upgradeBlockers(pending, members, brokers)
	}
	return plan
}

// Pending returns the features whose level would change.
func (p UpgradePlan) Pending() []FeatureUpgrade {
	return slices.DeleteFunc(append([]FeatureUpgrade{}, p.Features...), func(f FeatureUpgrade) bool { return f.To == f.From })
}

func upgradeBlockers(pending []FeatureUpgrade, members []kmsg.DescribeClusterResponseBroker, brokers []BrokerFeatures) []Problem {
	var blockers []Problem
	for _, m := range members {
		if m.IsFenced {
			blockers = append(blockers, Problem{fmt.Sprintf("broker %d is down", m.NodeID),
				"start it with the new release, or unregister it if it is gone for good"})
		}
	}
	for _, b := range brokers {
		tooHigh := slices.IndexFunc(pending, func(f FeatureUpgrade) bool { return b.supported[f.Name] < f.To })
		switch {
		case b.Err != nil:
			blockers = append(blockers, Problem{fmt.Sprintf("broker %d did not respond (%v)", b.ID, b.Err),
				"check that it is running and that this machine can reach it"})
		case tooHigh >= 0:
			f := pending[tooHigh]
			blockers = append(blockers, Problem{fmt.Sprintf("broker %d runs an older release, which does not support %s %d", b.ID, f.Name, f.To),
				"restart it with the new release"})
		}
	}
	return blockers
}

// describeUpgrades returns, for example, "moldau.version from 3 to 4, group.version from 0 to 1".
func describeUpgrades(features []FeatureUpgrade) string {
	var parts []string
	for _, f := range features {
		parts = append(parts, fmt.Sprintf("%s from %d to %d", f.Name, f.From, f.To))
	}
	return strings.Join(parts, ", ")
}
