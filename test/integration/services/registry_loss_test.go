package services

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestIDsOutliveTheTopic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t)
		s, c := startPlain(t, cluster, "lost")
		c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
		c.expect("POST /subjects/o/versions "+schemaBody(order2), hasID(2))
		cluster.Must(errorOf(cluster.Admin.DeleteTopic(t.Context(), "lost")))
		cluster.CreateTopic("lost", 1, "cleanup.policy=compact")

		c.expect("POST /subjects/a/versions "+schemaBody(addressSchema), errorCode(50001), "created again")
		c.expect("GET /readyz", "503", "created again")
		c.expect("GET /metrics", "moldau_registry_healthy 0")
		c.expect("GET /schemas?deleted=true&subjectPrefix=:*:", hasID(1), hasID(2))
		cluster.Must(s.Stop(context.Background()))

		_, c = startPlain(t, cluster, "lost")
		c.expect("GET /schemas/ids/1", errorCode(40403))
		c.expect("GET /metrics", "moldau_registry_lost_ids 2")
		c.expect("POST /subjects/a/versions "+schemaBody(addressSchema), hasID(3))
		c.expect(`PUT /mode/o {"mode":"IMPORT"}`, "200")
		c.expect("POST /subjects/o/versions "+schemaBody(order1, `"id":1`), hasID(1))
	})
}

func TestATopicThatDeletesRecordsIsReported(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t)
		_, c := startPlain(t, cluster, "trimmed")
		c.expect("POST /subjects/o/versions "+schemaBody(order1), hasID(1))
		c.expect("GET /metrics", "moldau_registry_healthy 1")
		policy := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}
		cluster.Must(errorOf(cluster.Admin.AlterTopicConfigs(t.Context(), policy, "trimmed")))
		var offsets kadm.Offsets
		offsets.AddOffset("trimmed", 0, 3, -1)
		cluster.Must(errorOf(cluster.Admin.DeleteRecords(t.Context(), offsets)))
		c.await("GET /readyz", "cleanup.policy=delete")
		c.await("GET /metrics", "moldau_registry_deleted_records 3")
	})
}
