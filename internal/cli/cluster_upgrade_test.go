package cli

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/config"
)

var (
	oldRelease = map[string]int16{"moldau.version": 3, "group.version": 1}
	newRelease = map[string]int16{"moldau.version": 4, "group.version": 1, "a.version": 2}
	// wholeUpgrade has moldau.version first, although a.version sorts before it.
	wholeUpgrade = []featureUpgrade{{"moldau.version", 3, 4}, {"a.version", 0, 2}}
)

// upgradedBrokers is threeBrokers on the new release, with the levels of the old one finalized.
func upgradedBrokers() *clusterView {
	v := threeBrokers()
	for _, m := range v.members {
		v.features = append(v.features, brokerFeatures{id: m.NodeID, supported: newRelease, finalized: oldRelease, epoch: 10})
	}
	return v
}

func TestPlanUpgrade(t *testing.T) {
	for _, tt := range []struct {
		name     string
		change   func(v *clusterView)
		pending  []featureUpgrade
		blockers []string
	}{
		{"all brokers are new", func(*clusterView) {}, wholeUpgrade, nil},
		{"one is old", func(v *clusterView) { v.features[1].supported = oldRelease }, wholeUpgrade,
			[]string{"broker 2 runs an older release, which does not support moldau.version 4"}},
		{"one is down and one does not respond", func(v *clusterView) {
			v.members[2].IsFenced = true
			v.features = []brokerFeatures{{id: 1, err: errors.New("no route")}, v.features[1]}
		}, wholeUpgrade, []string{"broker 3 is down", "broker 1 did not respond (no route)"}},
		{"all are old and one is down", func(v *clusterView) {
			v.members[2].IsFenced, v.features = true, v.features[:2]
			v.features[0].supported, v.features[1].supported = oldRelease, oldRelease
		}, nil, nil},
		{"only one has seen the upgrade so far", func(v *clusterView) { v.features[1].finalized, v.features[1].epoch = newRelease, 11 }, nil, nil},
		{"Apache Kafka", func(v *clusterView) {
			for i := range v.features {
				v.features[i].supported, v.features[i].finalized = map[string]int16{"metadata.version": 30}, map[string]int16{"metadata.version": 25}
			}
		}, nil, nil},
	} {
		v := upgradedBrokers()
		tt.change(v)
		plan := planUpgrade(v.members, v.features)
		var blockers []string
		for _, b := range plan.blockers {
			blockers = append(blockers, b.What)
		}
		if !slices.Equal(plan.pending(), tt.pending) || !slices.Equal(blockers, tt.blockers) {
			t.Errorf("%s: pending %v, blockers %q; want %v, %q", tt.name, plan.pending(), blockers, tt.pending, tt.blockers)
		}
	}
}

// featureController records UpdateFeatures requests and responds with an error code.
type featureController struct {
	code     int16
	requests []*kmsg.UpdateFeaturesRequest
}

func (c *featureController) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	c.requests = append(c.requests, req.(*kmsg.UpdateFeaturesRequest))
	return &kmsg.UpdateFeaturesResponse{ErrorCode: c.code, ErrorMessage: kmsg.StringPtr("controller 7 is old")}, nil
}

func TestFinalizeFeaturesSendsOneRequest(t *testing.T) {
	for _, dryRun := range []bool{false, true} {
		var c featureController
		if err := finalizeFeatures(t.Context(), &c, wholeUpgrade, dryRun); err != nil || len(c.requests) != 1 {
			t.Fatalf("%d requests, %v", len(c.requests), err)
		}
		req := c.requests[0]
		same := slices.EqualFunc(req.FeatureUpdates, wholeUpgrade, func(u kmsg.UpdateFeaturesRequestFeatureUpdate, f featureUpgrade) bool {
			return u.Feature == f.Name && u.MaxVersionLevel == f.To && u.UpgradeType == 1
		})
		if !same || req.ValidateOnly != dryRun {
			t.Errorf("dry run %v: sent %+v", dryRun, req)
		}
	}
}

// A timeout may come after the change, so only a rejection may claim that nothing was changed.
func TestFinalizeFeaturesErrors(t *testing.T) {
	for code, want := range map[int16]string{
		kerr.InvalidUpdateVersion.Code: "the controller rejected the upgrade, and nothing was changed: controller 7 is old",
		kerr.RequestTimedOut.Code:      "the controller did not confirm the upgrade: ",
	} {
		err := finalizeFeatures(t.Context(), &featureController{code: code}, wholeUpgrade, false)
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("error code %d: %v, want %q", code, err, want)
		}
	}
}

func TestUpgradeLeavesOtherBrokersAlone(t *testing.T) {
	cfg := &config.Broker{NodeID: 1, Listeners: []config.Listener{{Port: 1}}, Voters: []config.Voter{{ID: 1}}}
	dir := t.TempDir()
	if err := os.WriteFile(fakeSocket(dir, devAddress(1)), nil, 0o644); err != nil { // not fenced
		t.Fatal(err)
	}
	var out bytes.Buffer
	p := &Program{Stdout: &out, Stderr: &out, Dial: func(context.Context, string, string) (net.Conn, error) { return dialFake(cfg, dir), nil }}
	status := p.Main(t.Context(), []string{"cluster", "upgrade", "-b", devAddress(1)})
	if status != statusError || !strings.Contains(out.String(), "this is not a Moldau cluster") {
		t.Errorf("status %d: %s", status, out.String())
	}
}

func TestWarningsLeaveTheClusterHealthy(t *testing.T) {
	v := upgradedBrokers()
	v.features[0].supported = oldRelease
	v.topics[0].Partitions[1].Replicas, v.topics[0].Partitions[1].ISR = []int32{2}, []int32{2}
	h := judge(v, nil)
	var out bytes.Buffer
	err := (&Program{Stdout: &out}).printHealth(h, &outputFlag{})
	const want = `Healthy: controller 2, brokers up: 3, topics: 1, partitions: 2

- Warning: an upgrade is waiting to be finalized: moldau.version from 3 to 4, a.version from 0 to 2
  To do: broker 1 runs an older release, which does not support moldau.version 4: restart it with the new release; ` +
		`run moldau cluster upgrade once every node runs the new release and you no longer need to go back

- Warning: 1 topic has only one replica (a partition is unavailable while its broker is down, and lost with its disk): t
  To do: run moldau cluster replicate -r 3, or moldau topic alter TOPIC -r 3 for some of them; set default.replication.factor=3 for new topics
`
	if err != nil || out.String() != want {
		t.Errorf("%v:\n%s\nwant\n%s", err, out.String(), want)
	}
	if !h.Healthy || len(h.Problems) != 0 || !slices.Equal(h.PendingUpgrades, wholeUpgrade) || !slices.Equal(h.SingleReplicaTopics, []string{"t"}) {
		t.Errorf("%+v", h)
	}
}

func TestSingleNodeHasNoReplicaWarning(t *testing.T) {
	v := threeBrokers()
	v.members, v.quorum.Voters, v.quorum.Leader = v.members[:1], v.quorum.Voters[:1], 1
	v.topics[0].Partitions = []kmsg.MetadataResponseTopicPartition{{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}}
	if h := judge(v, nil); len(h.Warnings) != 0 {
		t.Errorf("warnings: %q", h.Warnings)
	}
}
