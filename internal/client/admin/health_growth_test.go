package admin

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/balance"
)

func TestDisksCheckTellsOfGrowth(t *testing.T) {
	fullIn := func(seconds float64, firm bool) *balance.Forecast {
		return &balance.Forecast{BytesPerSecond: 1 << 20, FullInSeconds: &seconds, Firm: firm}
	}
	for _, c := range []struct {
		report           balance.DirReport
		warning, summary string
	}{
		{report: balance.DirReport{Forecast: fullIn(7200, false)}, summary: "50% free"},
		{report: balance.DirReport{Forecast: fullIn(5*86400, true)}, summary: "full in 5d00h"},
		{report: balance.DirReport{Forecast: fullIn(7200, true), Stuck: "why"}, warning: "full in 2h00m at its current growth of 1.0 MiB/s; the balancer cannot help: why"},
		{report: balance.DirReport{Drain: true, Stuck: "why"}, warning: "is stuck: why"},
	} {
		var h Health
		dirs := []kmsg.DescribeLogDirsResponseDir{{TotalBytes: 2 << 30, UsableBytes: 1 << 30}}
		h.checkDisks(&Cluster{dirs: []brokerDirs{{dirs: dirs, details: []balance.DirReport{c.report}}}}, 10)
		got := h.checks[0]
		warned := len(got.Warnings) == 1 && strings.HasSuffix(got.Warnings[0].What, c.warning)
		if warned != (c.warning != "") || !strings.HasSuffix(got.Summary, c.summary) {
			t.Errorf("%+v: %+v", c.report, got)
		}
	}
}

func TestDiskThatRejectsWritesWithBytesFreeIsAProblem(t *testing.T) {
	var h Health
	dirs := []kmsg.DescribeLogDirsResponseDir{{TotalBytes: 2 << 30, UsableBytes: 1 << 30}}
	h.checkDisks(&Cluster{dirs: []brokerDirs{{dirs: dirs, details: []balance.DirReport{{Full: true}}}}}, 10)
	if got := h.checks[0]; len(h.FullDirs) != 1 || len(got.Problems) != 1 || !strings.Contains(got.Problems[0].What, "inodes") {
		t.Errorf("%+v", got)
	}
}
