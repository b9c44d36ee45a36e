package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// UnregisterBroker: v0 (KIP-631)
//
// Gaps: a broker at work is refused.
func init() {
	register(API{
		Key: kmsg.UnregisterBroker, Min: 0, Max: 0, byController: onCluster(acl.Alter, decide),
		Remark: "unregistering a running broker or a voter returns INVALID_REQUEST; Apache Kafka allows it",
		Rights: "Alter on the cluster",
	})
}
