package admin

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// rollbackUnconfirmed reports whether the metadata has gone back, and no operator has confirmed the configs since.
func (v *Cluster) rollbackUnconfirmed() bool {
	return slices.ContainsFunc(v.dirs, func(b brokerDirs) bool { return b.report.RollbackUnconfirmed })
}

func (h *Health) judgeRollback(v *Cluster) {
	if !v.rollbackUnconfirmed() {
		return
	}
	h.wrong("the metadata was restored from a backup or recovered, so later changes of configs, ACLs, users and quotas have reverted; "+
		"retention and compaction are paused, and disks fill up",
		"apply those changes again, above all of retention.ms, retention.bytes and cleanup.policy; then confirm with moldau config unset cluster "+wire.RollbackConfig)
	for _, b := range v.dirs {
		if b.err == nil && b.denied == nil && !b.report.RollbackUnconfirmed {
			h.wrong(fmt.Sprintf("broker %d has not paused retention and compaction, and may delete records by reverted configs", b.broker.NodeID),
				"upgrade or stop it if it runs an earlier release; otherwise run moldau config set cluster "+wire.RollbackConfig+"=true")
		}
	}
}

// judgeIncomplete reports the brokers that are up, but cannot lead offline partitions because of their disks.
func (h *Health) judgeIncomplete(all []brokerDirs) {
	for _, b := range all {
		h.reportIncomplete(b, wire.DiskReplaced, "a disk that is empty, replaced or not mounted", "mount or restore that disk")
		h.reportIncomplete(b, wire.DiskOld, "an old copy of a disk", "put its newest disk back")
	}
}

func (h *Health) reportIncomplete(b brokerDirs, disk, on, fix string) {
	var partitions []TroubledPartition
	for _, r := range b.report.Incomplete {
		if r.Disk == disk {
			partitions = append(partitions, TroubledPartition{Topic: r.Topic, Partition: r.Partition})
		}
	}
	if len(partitions) > 0 {
		h.wrong(fmt.Sprintf("broker %d is up on %s, and %s", b.broker.NodeID, on, some(partitions, "no leader")),
			fmt.Sprintf("stop the broker, %s, and start it; do that before any unclean election, unless the disk is lost for good", fix))
	}
}
