package admin

import (
	"errors"
	"slices"
	"testing"
)

var (
	oldRelease = map[string]int16{"moldau.version": 3, "group.version": 1}
	newRelease = map[string]int16{"moldau.version": 4, "group.version": 1, "a.version": 2}
	// wholeUpgrade has moldau.version first, although a.version sorts before it.
	wholeUpgrade = []FeatureUpgrade{{"moldau.version", 3, 4}, {"a.version", 0, 2}}
)

// upgradedBrokers is threeBrokers on the new release, with the levels of the old one finalized.
func upgradedBrokers() *Cluster {
	v := threeBrokers()
	for _, m := range v.Members {
		v.features = append(v.features, BrokerFeatures{ID: m.NodeID, supported: newRelease, finalized: oldRelease, epoch: 10})
	}
	return v
}

func TestPlanUpgrade(t *testing.T) {
	for _, tt := range []struct {
		name     string
		change   func(v *Cluster)
		pending  []FeatureUpgrade
		blockers []string
	}{
		{"all brokers are new", func(*Cluster) {}, wholeUpgrade, nil},
		{"one is old", func(v *Cluster) { v.features[1].supported = oldRelease }, wholeUpgrade,
			[]string{"broker 2 runs an older release, which does not support moldau.version 4"}},
		{"one is down and one does not respond", func(v *Cluster) {
			v.Members[2].IsFenced = true
			v.features = []BrokerFeatures{{ID: 1, Err: errors.New("no route")}, v.features[1]}
		}, wholeUpgrade, []string{"broker 3 is down", "broker 1 did not respond (no route)"}},
		{"all are old and one is down", func(v *Cluster) {
			v.Members[2].IsFenced, v.features = true, v.features[:2]
			v.features[0].supported, v.features[1].supported = oldRelease, oldRelease
		}, nil, nil},
		{"only one has seen the upgrade so far", func(v *Cluster) { v.features[1].finalized, v.features[1].epoch = newRelease, 11 }, nil, nil},
		{"Apache Kafka", func(v *Cluster) {
			for i := range v.features {
				v.features[i].supported, v.features[i].finalized = map[string]int16{"metadata.version": 30}, map[string]int16{"metadata.version": 25}
			}
		}, nil, nil},
	} {
		v := upgradedBrokers()
		tt.change(v)
		plan := PlanUpgrade(v.Members, v.features)
		var blockers []string
		for _, b := range plan.Blockers {
			blockers = append(blockers, b.What)
		}
		if !slices.Equal(plan.Pending(), tt.pending) || !slices.Equal(blockers, tt.blockers) {
			t.Errorf("%s: pending %v, blockers %q; want %v, %q", tt.name, plan.Pending(), blockers, tt.pending, tt.blockers)
		}
	}
}
