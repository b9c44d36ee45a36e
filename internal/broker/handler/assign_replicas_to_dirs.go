package handler

import "github.com/twmb/franz-go/pkg/kmsg"

// AssignReplicasToDirs: v0 (KIP-858), for nodes
func init() {
	register(API{
		Key: kmsg.AssignReplicasToDirs, Min: 0, Max: 0, nodesOnly: true,
		byController: decideForSender(func(r *kmsg.AssignReplicasToDirsRequest) int32 { return r.BrokerID }),
	})
}
