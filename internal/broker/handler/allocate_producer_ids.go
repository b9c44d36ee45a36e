package handler

import "github.com/twmb/franz-go/pkg/kmsg"

// AllocateProducerIds: v0 (KIP-730), for nodes
func init() {
	register(API{
		Key: kmsg.AllocateProducerIDs, Min: 0, Max: 0, nodesOnly: true,
		byController: decideForSender(func(r *kmsg.AllocateProducerIDsRequest) int32 { return r.BrokerID }),
	})
}
