package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// AlterClientQuotas: v0-v1 (KIP-546)
func init() {
	register(API{
		Key: kmsg.AlterClientQuotas, Min: 0, Max: 1, byController: onCluster(acl.AlterConfigs, decide),
		Rights: "AlterConfigs on the cluster",
	})
}
