package handler

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// AlterUserScramCredentials: v0 (KIP-554)
func init() {
	register(API{
		Key: kmsg.AlterUserSCRAMCredentials, Min: 0, Max: 0, byController: onCluster(acl.Alter, decide),
		Rights: "Alter on the cluster",
		Remark: "an empty salt or salted password returns UNACCEPTABLE_CREDENTIAL; Apache Kafka stores it",
	})
}
