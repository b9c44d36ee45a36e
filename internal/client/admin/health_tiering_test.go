package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// judgeReports runs the check of tiered storage on the reports of brokers 1, 2 and so on.
func judgeReports(reports ...wire.TieringReport) *Health {
	v := &Cluster{}
	for i, r := range reports {
		v.dirs = append(v.dirs, brokerDirs{broker: kmsg.DescribeClusterResponseBroker{NodeID: int32(i + 1)}, tiering: r})
	}
	h := newHealth(v)
	h.checkTiering(v.dirs)
	return h
}

func TestTieringFindings(t *testing.T) {
	const url, down = "s3://b/p", "the bucket is down; start it"
	reporting := func(replicas ...wire.TieredReplica) wire.TieringReport {
		return wire.TieringReport{URL: url, Replicas: replicas}
	}
	waiting := func(state string, delayed bool) wire.TieredReplica {
		return wire.TieredReplica{Topic: state, Leader: true, State: state, Delayed: delayed, WaitingBytes: behindBytes, WaitingSegments: behindSegments}
	}
	sound := wire.TieredReplica{Topic: "t", Leader: true, State: wire.TieringActive}
	loss := &wire.TieredLoss{Base: 10, End: 20, Replicas: []int32{2, 1, 3}}
	tests := map[string]struct {
		reports []wire.TieringReport
		want    []string // the start of each finding
	}{
		"sound": {reports: []wire.TieringReport{reporting(sound), reporting()}},
		"a bucket's problem is reported once": {
			reports: []wire.TieringReport{
				{URL: url, Problem: down, Replicas: []wire.TieredReplica{{Topic: "t", Leader: true, Problem: "using the bucket: " + down}}},
				{URL: url, Problem: down, ProbeProblems: []string{"cannot list objects: denied; grant it"}},
			},
			want: []string{
				"problem: tiered storage on brokers 1,2: the bucket is down / start it",
				"problem: tiered storage on broker 2: cannot list objects: denied / grant it",
			},
		},
		"a follower's problem": {
			reports: []wire.TieringReport{reporting(sound), reporting(wire.TieredReplica{Topic: "t", Problem: "lost"}, wire.TieredReplica{Topic: "t", Partition: 1, Problem: "lost"})},
			want:    []string{`problem: partition 0 of tiered topic "t", on broker 2: lost (2 replicas of the topic have a problem) / check the bucket`},
		},
		"a broker without a bucket": {
			reports: []wire.TieringReport{reporting(sound), {}},
			want:    []string{"problem: tiered storage is not set up on broker 2"},
		},
		"a rollout before any topic is tiered": {
			reports: []wire.TieringReport{reporting(), {}},
			want:    []string{"warning: tiered storage is not set up on broker 2"},
		},
		"two buckets": {
			reports: []wire.TieringReport{reporting(), {URL: "s3://c"}},
			want:    []string{"warning: brokers differ in remote.storage.url: s3://b/p on broker 1, s3://c on broker 2"},
		},
		"only uploads that should keep up are behind": {
			reports: []wire.TieringReport{reporting(waiting(wire.TieringActive, false), waiting(wire.TieringActive, true),
				waiting(wire.TieringPaused, false), waiting(wire.TieringBackfilling, false))},
			want: []string{"warning: 1 partition has more than 1.0 GiB waiting for upload: active-0"},
		},
		"a follower has what the bucket has lost": {
			reports: []wire.TieringReport{
				reporting(wire.TieredReplica{Topic: "t", Problem: "a read has failed", LocalStart: 15, Loss: loss}),
				reporting(wire.TieredReplica{Topic: "t", Leader: true, Problem: "lost; trim", LocalStart: 30, Loss: loss}),
				reporting(wire.TieredReplica{Topic: "t", LocalStart: 5, Loss: loss}),
			},
			want: []string{`problem: partition 0 of tiered topic "t", on broker 2: lost (2 replicas of the topic have a problem) / ` +
				"the lost offsets from 10 on are still on the disk of broker 3, and a leader that has them uploads them again: " +
				"run moldau partition move t:0 --to 3,2,1 and then moldau partition leader t:0; only if that fails, trim"},
		},
		"no follower has it": {
			reports: []wire.TieringReport{
				reporting(wire.TieredReplica{Topic: "t", LocalStart: 20, Loss: loss}),
				reporting(wire.TieredReplica{Topic: "t", Leader: true, Problem: "lost; trim", LocalStart: 30, Loss: loss}),
			},
			want: []string{`problem: partition 0 of tiered topic "t", on broker 2: lost / trim`},
		},
		"no leader": {
			reports: []wire.TieringReport{{URL: url, Leaderless: []wire.LeaderlessPartition{{Topic: "t"}}}},
			want:    []string{"warning: 1 partition has records in the bucket, and no leader"},
		},
		"retention is blocked": {
			reports: []wire.TieringReport{reporting(wire.TieredReplica{Topic: "t", Leader: true, Warning: "year 9999; check"})},
			want:    []string{`warning: partition 0 of tiered topic "t": year 9999 / check`},
		},
		"held": {
			reports: []wire.TieringReport{reporting(wire.TieredReplica{Topic: "t", Leader: true, Held: true})},
			want:    []string{"warning: 1 partition has uploaded segments that must stay on disk"},
		},
	}
	for name, tt := range tests {
		h := judgeReports(tt.reports...)
		if !h.Healthy || len(h.Findings) != len(tt.want) || len(h.checks) != 1 {
			t.Errorf("%s: healthy %v, %d checks, findings %+v", name, h.Healthy, len(h.checks), h.Findings)
			continue
		}
		for i, f := range h.Findings {
			if got := fmt.Sprintf("%s: %s / %s", f.Severity, f.What, f.Do); !strings.HasPrefix(got, tt.want[i]) {
				t.Errorf("%s: got %q, want %q", name, got, tt.want[i])
			}
		}
	}
}

func TestNoTieringCheckWithoutTieredStorage(t *testing.T) {
	if h := judgeReports(wire.TieringReport{}, wire.TieringReport{}); len(h.checks) > 0 || len(h.Findings) > 0 {
		t.Errorf("checks %+v, findings %+v", h.checks, h.Findings)
	}
}

func TestTieringFindingsAreBounded(t *testing.T) {
	report := wire.TieringReport{URL: "s3://b"}
	for i := range 100 {
		report.Replicas = append(report.Replicas, wire.TieredReplica{Topic: fmt.Sprint("t", i), Leader: true, Problem: "full"})
	}
	found := judgeReports(report).Findings
	if len(found) != troubledTopicsMax+1 || !strings.Contains(found[troubledTopicsMax].What, "90 more topics") {
		t.Errorf("findings: %+v", found)
	}
}

// On a tiered topic, retention.bytes deletes from the bucket, and frees no disk.
func TestDiskAdviceDeletesNoTieredRecords(t *testing.T) {
	v := &Cluster{dirs: []brokerDirs{{tiering: wire.TieringReport{Replicas: []wire.TieredReplica{{Topic: "tiered"}}}}}}
	for topic, want := range map[string]bool{"tiered": false, "local": true} {
		if advice := v.freeSpace(topicSize{topic: topic, bytes: 1}); strings.Contains(advice, "retention.bytes") != want {
			t.Errorf("%s: %s", topic, advice)
		}
	}
}

func TestBackfillPercent(t *testing.T) {
	got := newTiering(wire.TieredReplica{Start: 100, LocalStart: 110, UploadedEnd: 125, BackfillEnd: 200})
	if *got.BackfillPercent != 25 || got.RemoteOnlyOffsets != 10 {
		t.Errorf("%v%%, %+v", *got.BackfillPercent, got)
	}
}
