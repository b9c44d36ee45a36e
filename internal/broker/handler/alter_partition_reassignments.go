package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// AlterPartitionReassignments: v0-v1 (KIP-455)
//
//	v1 the replication factor may be held fixed (KIP-860)
//
// The request may carry a balance.Command or a maintenance.Command.
func init() {
	register(API{
		Key: kmsg.AlterPartitionAssignments, Min: 0, Max: 1, byController: onCluster(acl.Alter, decide),
		Remark: "refuses a new replica on a broker that is fenced, being drained or short of disk space",
		Rights: "Alter on the cluster, also for every command of the balancer",
	})
}
