package admin

import (
	"fmt"

	"github.com/moldau/moldau/internal/base/prose"
)

// judgeAside reports set-aside replicas, which may hold acknowledged records that no partition serves.
func (h *Health) judgeAside(all []brokerDirs) {
	for _, b := range all {
		var partitions []string
		for _, r := range b.aside {
			partitions = append(partitions, fmt.Sprintf("%s-%d", r.Topic, r.Partition))
		}
		if len(partitions) == 0 {
			continue
		}
		h.wrong(fmt.Sprintf("broker %d has set aside %s whose records may be missing from the cluster: %s",
			b.broker.NodeID, prose.Count(len(partitions), "replica"), prose.FirstNames(partitions)),
			"run moldau partition aside ls, then restore or discard each; do that before any unclean election")
	}
}
