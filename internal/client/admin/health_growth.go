package admin

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// fullSoon is how long before a disk is full its growth is a warning: enough for a weekend.
const fullSoon = 3 * 24 * time.Hour

// FullIn returns when a disk will be full, if its forecast is firm.
func FullIn(f *balance.Forecast) (left time.Duration, firm bool) {
	if f == nil || !f.Firm || f.FullInSeconds == nil {
		return 0, false
	}
	return time.Duration(*f.FullInSeconds) * time.Second, true
}

func fillsSoon(r balance.DirReport) bool {
	left, firm := FullIn(r.Forecast)
	return firm && left < fullSoon
}

// firstFull returns when the first of the directories will be full, or nil if none has a firm forecast.
func firstFull(reports []balance.DirReport) (first *time.Duration) {
	for _, r := range reports {
		if left, firm := FullIn(r.Forecast); firm && (first == nil || left < *first) {
			first = &left
		}
	}
	return first
}

// growthText says when a directory that fillsSoon will be full, and what the balancer does about it.
func growthText(r balance.DirReport) string {
	left, _ := FullIn(r.Forecast)
	text := fmt.Sprintf("will be full in %s at its current growth of %s/s", prose.Duration(left), prose.Bytes(int64(r.Forecast.BytesPerSecond)))
	switch {
	case r.Stuck != "":
		return text + "; the balancer cannot help: " + r.Stuck
	case len(r.Moves) > 0:
		return text + "; the broker is moving " + prose.Count(len(r.Moves), "replica") + " away"
	}
	return text
}

func (h *Health) judgeDrains(b brokerDirs) {
	for _, r := range b.details {
		if r.Drain && r.Stuck != "" {
			h.warn(fmt.Sprintf("the drain of %s on broker %d is stuck: %s", r.Dir, b.broker.NodeID, r.Stuck),
				fmt.Sprintf("remove the cause, or run moldau disk drain %d %s --cancel", b.broker.NodeID, prose.ShellWord(r.Dir)))
		}
	}
}
