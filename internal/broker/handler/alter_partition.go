package handler

import "github.com/twmb/franz-go/pkg/kmsg"

// AlterPartition: v3 (KIP-497), for nodes: a leader's in-sync replicas
//
//	v2 topic ids (KIP-841); v3 the epochs of the replicas' brokers (KIP-903)
func init() {
	register(API{
		Key: kmsg.AlterPartition, Min: 3, Max: 3, nodesOnly: true,
		byController: decideForSender(func(r *kmsg.AlterPartitionRequest) int32 { return r.BrokerID }),
	})
}
