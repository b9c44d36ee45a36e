package partitioncmd

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/aside"
)

func TestUncleanElectionIsRefusedOverALongerSetAsideReplica(t *testing.T) {
	plan := []admin.UncleanElection{{
		TopicPartition: admin.TopicPartition{Topic: "t"},
		LostFrom:       new(int64(19)),
		SetAside:       []admin.AsideReplica{{Broker: 3, Replica: aside.Replica{EndOffset: 20}}},
	}}
	if err := checkSetAside(plan); err == nil || !strings.Contains(err.Error(), "t-0 on broker 3") {
		t.Errorf("a longer replica: %v", err)
	}
	*plan[0].LostFrom = 20
	if err := checkSetAside(plan); err != nil {
		t.Errorf("a replica of the same length: %v", err)
	}
}
