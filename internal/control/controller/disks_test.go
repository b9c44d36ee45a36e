package controller

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

func mustCommit(t *testing.T, c *Core, recs []metadata.Record) {
	t.Helper()
	mustAccept(t, c, recs)
	c.Commit(c.pending, true)
}

// coreWithFencedBroker has broker 1 with the directory testID(600), and a timeline if the level allows one.
func coreWithFencedBroker(t *testing.T, level int16) *Core {
	t.Helper()
	c := coreOfLevel(testConfig, level)
	recs, refusal := c.BrokerRegistration(registration(1, 500, testID(600)), testTime)
	if refusal != nil {
		t.Fatal(refusal)
	}
	mustCommit(t, c, append(recs, c.BeginTimeline().Records...))
	return c
}

// tellDisks commits a heartbeat of broker 1, which stays fenced, and returns how many records it made.
func tellDisks(t *testing.T, c *Core, aside int, stamp int64) int {
	t.Helper()
	req := heartbeat(c, 1)
	req.WantFence = true
	wire.AsideCountField.Set(&req.UnknownTags, aside)
	custody.StampsField.Set(&req.UnknownTags, map[ids.DirectoryID]int64{testID(600): stamp, testID(601): 9})
	_, recs := c.BrokerHeartbeat(req, testTime)
	mustCommit(t, c, recs)
	return len(recs)
}

// failOver leaves a Core with nothing but a snapshot of its metadata.
func failOver(t *testing.T, c *Core) {
	t.Helper()
	img, err := metadata.ReadSnapshot(c.committed.AppendSnapshot(nil), c.committed.Offset, c.committed.Epoch)
	if err != nil {
		t.Fatal(err)
	}
	c.Reset(img)
	c.Lead(testTime)
}

func TestOnlyAHigherStampIsRecorded(t *testing.T) {
	c := coreWithFencedBroker(t, metadata.SafetyVersion)
	position := c.committed.Position()
	for _, step := range []struct {
		stamp   int64
		records int
	}{{0, 0}, {2, 1}, {2, 0}, {1, 0}, {3, 1}} {
		if records := tellDisks(t, c, 0, step.stamp); records != step.records {
			t.Errorf("stamp %d made %d records, want %d", step.stamp, records, step.records)
		}
		failOver(t, c)
	}
	if stamps := c.committed.Disks(1).Stamps; len(stamps) != 1 || stamps[testID(600)] != 3 {
		t.Errorf("the stamps are %v", stamps)
	}
	if now := c.committed.Position(); now != position {
		t.Errorf("stamps moved the position from %+v to %+v, so their loss would look like a rollback", position, now)
	}
	if records := tellDisks(t, coreWithFencedBroker(t, metadata.SafetyVersion-1), 1, 1); records != 0 {
		t.Errorf("%d records that an earlier release cannot read", records)
	}
}

func TestSetAsideReplicasOutliveTheController(t *testing.T) {
	for _, want := range []struct {
		level    int16
		aside    int
		failOver bool
		refusal  string
	}{
		{metadata.SafetyVersion, 1, true, "has set-aside replicas"},
		{metadata.SafetyVersion, 0, true, ""},
		{metadata.SafetyVersion - 1, 1, false, "has set-aside replicas"},
		{metadata.SafetyVersion - 1, 0, false, ""},
		{metadata.SafetyVersion - 1, 0, true, "has not heard from broker 1"},
	} {
		c := coreWithFencedBroker(t, want.level)
		tellDisks(t, c, want.aside, 0)
		if want.failOver {
			failOver(t, c)
		}
		req := &kmsg.UnregisterBrokerRequest{BrokerID: 1}
		resp, _ := c.UnregisterBroker(req)
		if refused := resp.ErrorCode != 0; refused != (want.refusal != "") || refused && !strings.Contains(*resp.ErrorMessage, want.refusal) {
			t.Errorf("%+v: got %+v", want, resp)
		}
		wire.ForceField.Set(&req.UnknownTags, true)
		resp, recs := c.UnregisterBroker(req)
		mustCommit(t, c, recs)
		if resp.ErrorCode != 0 || c.committed.Disks(1).Aside != 0 {
			t.Errorf("%+v, by force: got %+v and %+v", want, resp, c.committed.Disks(1))
		}
	}
}

func TestOnlyAConfirmationEndsThePause(t *testing.T) {
	c := coreWithFencedBroker(t, metadata.SafetyVersion-1)
	mustCommit(t, c, []metadata.Record{PauseCleanup()})
	if defaults := c.committed.Config(allBrokers); len(defaults) > 0 {
		t.Errorf("a controller of an earlier release would reject or remove the cluster defaults %v", defaults)
	}
	replaced, recs := c.AlterConfigs(1, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}})
	mustCommit(t, c, recs)
	if replaced.Resources[0].ErrorCode != 0 || c.committed.ClusterDefaults()[wire.RollbackConfig] != "true" {
		t.Fatalf("after replacing the cluster defaults: %+v, %v", replaced, c.committed.ClusterDefaults())
	}
	_, recs = c.IncrementalAlterConfigs(1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: wire.RollbackConfig, Op: opDelete}},
	}}})
	mustCommit(t, c, recs)
	if defaults := c.committed.ClusterDefaults(); len(defaults) > 0 {
		t.Errorf("after the confirmation: %v", defaults)
	}
}
