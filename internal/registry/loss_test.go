package registry_test

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
)

func adminOf(t *testing.T, cluster *embedded.Cluster) *kadm.Client {
	client, err := kgo.NewClient(cluster.ClientOptions("")...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return kadm.NewClient(client)
}

func check[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func TestIDsOutliveTheTopic(t *testing.T) {
	t.Parallel()
	cluster := embedded.Start(t)
	admin := adminOf(t, cluster)
	s, c := startPlain(t, cluster, "lost")
	c.expect("POST /subjects/o/versions "+body(order1), id(1))
	c.expect("POST /subjects/o/versions "+body(order2), id(2))
	check[kadm.DeleteTopicResponse](t)(admin.DeleteTopic(t.Context(), "lost"))
	check[kadm.CreateTopicResponse](t)(admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "lost"))

	c.expect("POST /subjects/a/versions "+body(address), code(50001), "created again")
	c.expect("GET /readyz", "503", "created again")
	c.expect("GET /metrics", "moldau_registry_healthy 0")
	c.expect("GET /schemas?deleted=true&subjectPrefix=:*:", id(1), id(2))
	if err := s.Stop(context.Background()); err != nil {
		t.Fatal(err)
	}

	_, c = startPlain(t, cluster, "lost")
	c.expect("GET /schemas/ids/1", code(40403))
	c.expect("GET /metrics", "moldau_registry_lost_ids 2")
	c.expect("POST /subjects/a/versions "+body(address), id(3))
	c.expect(`PUT /mode/o {"mode":"IMPORT"}`, "200")
	c.expect("POST /subjects/o/versions "+body(order1, `"id":1`), id(1))
}

func TestATopicThatDeletesRecordsIsReported(t *testing.T) {
	t.Parallel()
	cluster := embedded.Start(t)
	admin := adminOf(t, cluster)
	_, c := startPlain(t, cluster, "trimmed")
	c.expect("POST /subjects/o/versions "+body(order1), id(1))
	c.expect("GET /metrics", "moldau_registry_healthy 1")
	policy := []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}
	check[kadm.AlterConfigsResponses](t)(admin.AlterTopicConfigs(t.Context(), policy, "trimmed"))
	var offsets kadm.Offsets
	offsets.AddOffset("trimmed", 0, 3, -1)
	check[kadm.DeleteRecordsResponses](t)(admin.DeleteRecords(t.Context(), offsets))
	c.await("GET /readyz", "cleanup.policy=delete")
	c.await("GET /metrics", "moldau_registry_deleted_records 3")
}
