package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// ElectLeaders: v0-v2 (KIP-183)
//
//	v1 unclean elections (KIP-460)
func init() {
	register(API{
		Key: kmsg.ElectLeaders, Min: 0, Max: 2, byController: onCluster(acl.Alter, decide),
		Rights: "Alter on the cluster",
	})
}
