package handler

import "github.com/twmb/franz-go/pkg/kmsg"

// BrokerHeartbeat: v1 (KIP-631), for nodes
//
//	v1 data directories that have failed (KIP-858)
func init() {
	register(API{
		Key: kmsg.BrokerHeartbeat, Min: 1, Max: 1, nodesOnly: true,
		byController: decideForSender(func(r *kmsg.BrokerHeartbeatRequest) int32 { return r.BrokerID }),
	})
}
