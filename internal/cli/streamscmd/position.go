package streamscmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
)

// parseResetPosition returns nil if --to is not set. It rejects offsets, which differ by partition.
func parseResetPosition(text string, set bool, now time.Time) (*admin.Position, error) {
	if !set {
		return nil, nil
	}
	if text == "latest" {
		text = "end"
	}
	at, warning, err := admin.ParsePosition("--to", text, now)
	if warning != "" {
		return nil, command.Usagef("%s", warning)
	}
	if err != nil || at.Kind == admin.AtOffset || at.Kind == admin.BeforeEnd && at.Value != 0 {
		return nil, command.Usagef("--to %s: it must be a time, such as 2026-01-31T12:00 or -15m, latest or start", text)
	}
	return &at, nil
}

// planStreamsOffsets returns the offsets at which an application is to read its sources, if to is set.
func planStreamsOffsets(ctx context.Context, client *kgo.Client, app string, m *streamsManifest, existing map[string]bool,
	to *admin.Position,
) ([]admin.OffsetChange, error) {
	if to == nil {
		return nil, nil
	}
	reset := admin.Reset{Group: app, Create: true, To: to}
	for _, topic := range m.sources {
		if existing[topic] && !slices.Contains(m.whole, topic) {
			reset.Select = append(reset.Select, admin.TopicPartition{Topic: topic, Partition: admin.AllPartitions})
		}
	}
	if len(reset.Select) == 0 {
		return nil, fmt.Errorf("application %q has no input that --to could move: each is gone, or is a table that needs all its records; "+
			"nothing was deleted, run the command without --to", app)
	}
	plan, err := admin.PlanReset(ctx, client, reset)
	if err != nil {
		return nil, fmt.Errorf("%w; nothing was deleted", err)
	}
	return plan.Changes, nil
}
