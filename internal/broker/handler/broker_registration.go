package handler

import "github.com/twmb/franz-go/pkg/kmsg"

// BrokerRegistration: v4 (KIP-631), for nodes
//
//	v2 data directories (KIP-858); v3 the epoch before a clean stop (KIP-966); v4 features whose minimum is 0 (KAFKA-17011)
func init() {
	register(API{
		Key: kmsg.BrokerRegistration, Min: 4, Max: 4, nodesOnly: true,
		byController: decideForSender(func(r *kmsg.BrokerRegistrationRequest) int32 { return r.BrokerID }),
	})
}
