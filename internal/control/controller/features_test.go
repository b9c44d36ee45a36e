package controller

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// updateFeatures reads lines of a feature with its level and the type of the update.
func (s *script) updateFeatures(t *testing.T, validateOnly bool, lines []string) {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = validateOnly
	for _, line := range lines {
		name, args := fields(t, line)
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature = name
		u.MaxVersionLevel, u.UpgradeType = int16(number(t, args, "level", 1)), int8(number(t, args, "type", 1))
		req.FeatureUpdates = append(req.FeatureUpdates, u)
	}
	resp, recs := s.core.UpdateFeatures(req, nil)
	s.result("features", resp.ErrorCode, resp.ErrorMessage)
	for _, r := range resp.Results {
		s.printf("  %s: %d %s\n", r.Feature, r.ErrorCode, *r.ErrorMessage)
	}
	s.accept(recs)
}

// unregister reads lines of a broker.
func (s *script) unregister(t *testing.T, lines []string) {
	for _, line := range lines {
		id, err := strconv.Atoi(line)
		if err != nil {
			t.Fatal(err)
		}
		resp, recs := s.core.UnregisterBroker(&kmsg.UnregisterBrokerRequest{BrokerID: int32(id)})
		s.result("broker "+line, resp.ErrorCode, resp.ErrorMessage)
		s.accept(recs)
	}
}

// TestFeatureLevelsOnlyGrow: a level goes up by an upgrade alone, and never down.
func TestFeatureLevelsOnlyGrow(t *testing.T) {
	f := metadata.Feature{Name: "f", Min: 2, Max: 5}
	for _, c := range []struct {
		level, asked int16
		kind         int8
		granted      bool
	}{
		{3, 5, 1, true}, {3, 3, 1, true}, {0, 2, 1, true},
		{3, 3, 2, true}, {3, 3, 3, true},
		{3, 4, 2, false}, {3, 4, 3, false},
		{3, 2, 1, false}, {3, 2, 2, false}, {3, 2, 3, false},
		{5, 6, 1, false}, {0, 1, 1, false}, {3, 0, 3, false}, {3, -1, 3, false},
		{3, 3, 0, false}, {3, 3, 4, false}, {3, 3, -1, false},
	} {
		u := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: "f", MaxVersionLevel: c.asked, UpgradeType: c.kind}
		refusal := checkUpdate(f, c.level, &u)
		if granted := refusal == nil; granted != c.granted || !granted && refusal.Code != kerr.InvalidUpdateVersion {
			t.Errorf("%d to %d of type %d: %v, granted should be %v", c.level, c.asked, c.kind, refusal, c.granted)
		}
	}
}

// TestFeaturesThatABrokerLacks: a level that a registered broker does not support is not finalized, for the broker could not go on.
func TestFeaturesThatABrokerLacks(t *testing.T) {
	for _, c := range []struct {
		features []metadata.FeatureRange
		granted  bool
	}{
		{nil, true}, // it registered before they were kept
		{[]metadata.FeatureRange{{Name: metadata.VersionFeature, Min: 1, Max: 3}, {Name: metadata.GroupFeature, Max: 1}}, true},
		{[]metadata.FeatureRange{{Name: metadata.VersionFeature, Min: 1, Max: 3}, {Name: metadata.GroupFeature}}, false},
		{[]metadata.FeatureRange{{Name: metadata.VersionFeature, Min: 1, Max: 3}}, false},
	} {
		core := newTestCore(testConfig)
		req := registration(3, 503, testID(603))
		req.Features = nil
		for _, f := range c.features {
			req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
		}
		if err := core.Accept([]metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.GroupFeature}, registrationRecord(req)}, 1, 1); err != nil {
			t.Fatal(err)
		}
		img, err := metadata.ReadSnapshot(core.Pending().AppendSnapshot(nil), 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		core.Reset(img)
		u := &kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: metadata.GroupFeature, MaxVersionLevel: 1, UpgradeType: updateUpgrade}
		recs, refusal := core.updateFeature(u, nil)
		if granted := refusal == nil && len(recs) == 1; granted != c.granted || !granted && (refusal.Code != kerr.InvalidUpdateVersion || !strings.Contains(refusal.Message, "broker 3")) {
			t.Errorf("%v: %v, %v", c.features, recs, refusal)
		}
	}
}

// TestFeaturesThatAControllerLacks: a controller that is no broker tells what it supports when it is asked, and one that does not answer may be of an older release.
// Of a broker its registration tells, and a level that is taken back asks nothing of anybody.
func TestFeaturesThatAControllerLacks(t *testing.T) {
	const version, group = metadata.VersionFeature, metadata.GroupFeature
	supported := []metadata.FeatureRange{{Name: version, Min: 1, Max: 3}, {Name: group, Max: 1}}
	older := []metadata.FeatureRange{{Name: version, Min: 1, Max: 2}}
	for _, c := range []struct {
		name    string
		others  []VoterFeatures
		feature string
		level   int16
		refused string
	}{
		{"the only voter", nil, version, 3, ""},
		{"all support it", []VoterFeatures{{4, supported}, {5, supported}}, version, 3, ""},
		{"one is of an older release", []VoterFeatures{{4, supported}, {5, older}}, version, 3, "the release of controller 5 does not support level 3 of feature moldau.version: "},
		{"one has never heard of the feature", []VoterFeatures{{4, older}, {5, supported}}, group, 1, "the release of controller 4 does not support level 1 of feature group.version: "},
		{"one does not answer", []VoterFeatures{{4, supported}, {5, nil}}, version, 3, "controller 5 did not report whether its release supports level 3 of feature moldau.version: "},
		{"one answers that it supports nothing", []VoterFeatures{{4, []metadata.FeatureRange{}}}, version, 3, "the release of controller 4 "},
		{"one that does not answer is a broker", []VoterFeatures{{3, nil}, {4, supported}}, version, 3, ""},
		{"a broker was started with an older release", []VoterFeatures{{3, older}}, version, 3, "the release of controller 3 "},
		{"taken back", []VoterFeatures{{4, older}, {5, nil}}, group, 0, ""},
	} {
		core := coreOfLevel(testConfig, metadata.ReplicationVersion)
		mustAccept(t, core, []metadata.Record{registrationRecord(registration(3, 503, testID(603))), &metadata.FeatureLevelRecord{Name: group, FeatureLevel: 1 - min(c.level, 1)}})
		u := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: c.feature, MaxVersionLevel: c.level, UpgradeType: updateUpgrade}
		if c.level == 0 {
			u.UpgradeType = updateUnsafeDowngrade
		}
		resp, recs := core.UpdateFeatures(&kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{u}}, c.others)
		if c.refused == "" {
			if resp.ErrorCode != 0 || len(recs) == 0 {
				t.Errorf("%s: %d, %v", c.name, resp.ErrorCode, recs)
			}
		} else if resp.ErrorCode != kerr.InvalidUpdateVersion.Code || len(recs) > 0 || !strings.HasPrefix(*resp.ErrorMessage, c.refused) {
			t.Errorf("%s: %d %v, %v", c.name, resp.ErrorCode, resp.ErrorMessage, recs)
		}
	}
}

// TestFeaturesOfVotersUnknown: nothing is finalized where it is not known who votes.
func TestFeaturesOfVotersUnknown(t *testing.T) {
	c, q := startLeading(t, 0)
	c.deps.Voters = func(context.Context) ([]VoterFeatures, error) { return nil, context.DeadlineExceeded }
	u := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: metadata.GroupFeature, UpgradeType: updateUnsafeDowngrade}
	resp := ask[*kmsg.UpdateFeaturesResponse](t.Context(), c, &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{u}})
	if made := q.entries(); resp.ErrorCode != kerr.RequestTimedOut.Code || len(made) > 0 {
		t.Errorf("%+v, and %v", resp, made)
	}
}

// TestDirectoriesFromBefore: below the level that knows directories a partition has the one that its broker had when it was made, and that cannot tell of a new
// disk. When they come to count, those that are no more do not.
func TestDirectoriesFromBefore(t *testing.T) {
	c := coreOfLevel(testConfig, metadata.ReplicationVersion)
	accept := func(recs []metadata.Record) {
		t.Helper()
		mustAccept(t, c, recs)
		c.Commit(c.pending, true)
	}
	start := func(node, incarnation int, dir ids.DirectoryID, now time.Time) {
		t.Helper()
		recs, refusal := c.BrokerRegistration(registration(node, incarnation, dir), now)
		if refusal != nil {
			t.Fatal(refusal)
		}
		accept(recs)
		_, recs = c.BrokerHeartbeat(heartbeat(c, node), now)
		accept(recs)
	}
	start(1, 501, testID(601), testTime)
	start(2, 502, testID(602), testTime)
	_, recs := c.CreateTopics(&kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{newTopic("a", 1, 2), newTopic("b", 1, 1)}})
	accept(recs)
	c.Look(testTime.Add(testConfig.SessionTimeout / 2))
	c.Look(testTime.Add(testConfig.SessionTimeout))
	start(1, 511, testID(611), testTime.Add(testConfig.SessionTimeout))

	u := kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: metadata.VersionFeature, MaxVersionLevel: metadata.DirectoriesVersion, UpgradeType: updateUpgrade}
	_, recs = c.UpdateFeatures(&kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{u}}, nil)
	accept(recs)
	for topic := range c.pending.Topics() {
		p := topic.Partitions[0]
		for _, node := range p.Replicas {
			if b, _ := c.pending.Broker(node); !c.pending.Online(b, p) {
				t.Errorf("%s %s: the replica of broker %d, in %s, counts as offline", topic.Name, partitionText(p), node, p.Directory(node))
			}
		}
		if dir := p.Directory(2); slices.Contains(p.Replicas, 2) && dir != testID(602) {
			t.Errorf("%s: broker 2 has its replica in %s", topic.Name, dir)
		}
	}
}

// TestUnregisterNeedsTheCommittedEpoch: a record with the epoch that is only expected would not fit the log.
func TestUnregisterNeedsTheCommittedEpoch(t *testing.T) {
	core := newTestCore(testConfig)
	recs := []metadata.Record{&metadata.RegisterBrokerRecord{BrokerID: 3, IncarnationID: ids.NewUUID(), BrokerEpoch: metadata.EpochOfEntry, Fenced: true}}
	if err := core.Accept(recs, 1, 1); err != nil {
		t.Fatal(err)
	}
	req := &kmsg.UnregisterBrokerRequest{BrokerID: 3}
	if resp, recs := core.UnregisterBroker(req); resp.ErrorCode != kerr.InvalidRequest.Code || recs != nil {
		t.Errorf("before the commit: %+v, %v", resp, recs)
	}
	core.Commit(core.Pending(), true)
	if resp, recs := core.UnregisterBroker(req); resp.ErrorCode != 0 || len(recs) != 1 {
		t.Errorf("after it: %+v, %v", resp, recs)
	}
}
