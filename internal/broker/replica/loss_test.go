package replica

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestLossOfTheOnlyReplicaIsReported(t *testing.T) {
	f := newFixture(t)
	present, replaced := f.store.Dirs()[0].ID, ids.NewUUID()
	id := ids.NewUUID()
	records := []metadata.Record{
		&metadata.RegisterBrokerRecord{BrokerID: self, IncarnationID: ids.NewUUID(), LogDirs: []ids.DirectoryID{present}},
		&metadata.TopicRecord{Name: "t", TopicID: id},
	}
	for i, dirs := range [][]ids.DirectoryID{
		{replaced},
		{metadata.GoneDirectory},
		{present},                      // a new partition
		{metadata.UnassignedDirectory}, // likewise
		{replaced, ids.NewUUID()},      // another broker has the records
	} {
		replicas := []ids.NodeID{self, 2}[:len(dirs)]
		records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: int32(i), Partition: metadata.Partition{
			Replicas: replicas, Leader: ids.NoNode, Directories: dirs,
		}})
	}
	f.apply(records...)

	var lost []string
	for line := range strings.Lines(f.logged.String()) {
		if strings.Contains(line, "level=ERROR") && strings.Contains(line, "records are lost") {
			_, rest, _ := strings.Cut(line, " partition=")
			lost = append(lost, strings.Fields(rest)[0])
		}
	}
	if got := strings.Join(lost, " "); got != "t-0 t-1" {
		t.Errorf("reported as lost: %q, want t-0 and t-1\n%s", got, &f.logged)
	}
}
