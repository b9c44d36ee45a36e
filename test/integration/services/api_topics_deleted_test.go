package services

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/internal/kafka/undelete"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

var keepDeleted = embedded.Config(undelete.RetentionConfig, "3600000")

func TestUndelete(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		opts := testcluster.Start(t, keepDeleted).ClientOptions("")
		s, reader := newSession(t, api.Config{}, "", opts...), newSession(t, api.Config{ReadOnly: true}, "", opts...)
		s.get("/deleted-topics").has("topics", "[]")
		s.fill("t", "a", "b")
		s.commit("g", "t", 1)
		s.want(204, "DELETE /topics/t", "")
		id := s.until("/deleted-topics", "topics/0/name", `"t"`).has("topics/0/lost_partitions", "[]").at("topics/0/id")
		reader.want(403, "POST /topics/t/undelete", "{}").says("read-only")
		s.want(404, "POST /topics/other/undelete", "{}").says(undelete.RetentionConfig)
		s.want(422, "POST /topics/t/undelete", `{"id": "?"}`)
		s.want(422, "POST /topics/t/undelete", `{"configs": {"retention.ms": "soon"}}`)

		s.fill("t")
		s.want(409, "POST /topics/t/undelete", "{}").says("a new topic has the name")
		s.want(204, "DELETE /topics/t", "")
		s.want(200, "POST /topics/t/undelete", `{"id": `+id+`, "configs": {"retention.ms": -1}}`).has("id", id, "offline_partitions", "[]")
		s.get("/topics/t").has("partitions/0/end_offset", "2")
		s.get("/topics/t/configs").has("configs/name=retention.ms/value", `"-1"`)
		s.until("/groups/g", "lag", "1")
	})
}

func TestRightsToUndeleteAndPurge(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := securedCluster(t, []string{"owner", "operator", "both"}, keepDeleted,
			embedded.Allow("owner", "topic:t", "All"),
			embedded.Allow("operator", "cluster", "Alter"), embedded.Allow("operator", "topic:t", "Describe"),
			embedded.Allow("both", "cluster", "Alter"), embedded.Allow("both", "topic:t", "All"))
		as := func(user string) *session { return newSession(t, api.Config{}, user, cluster.ClientOptions(user)...) }
		purge := func(user string) error {
			client, ctx := as(user).client()
			deleted, err := admin.DeleteTopics(ctx, client, []string{"t"}, true, time.Minute)
			if err != nil {
				return err
			}
			return deleted[0].Err
		}
		root := as("root")
		for _, topic := range []string{"t", "secret"} {
			root.fill(topic, "a")
			root.want(204, "DELETE /topics/"+topic, "")
		}
		root.until("/deleted-topics", "topics/0/name", `"secret"`)
		as("owner").get("/deleted-topics").has("topics/0/name", `"t"`).omits("secret")
		as("both").want(404, "POST /topics/secret/undelete", "{}")
		for _, user := range []string{"owner", "operator"} {
			as(user).want(403, "POST /topics/t/undelete", "{}")
		}
		as("both").want(200, "POST /topics/t/undelete", "{}")
		for user, want := range map[string]error{"owner": kerr.ClusterAuthorizationFailed, "operator": kerr.TopicAuthorizationFailed} {
			if err := purge(user); !errors.Is(err, want) {
				t.Errorf("purge by %s: %v, want %v", user, err, want)
			}
		}
		root.Must(purge("both"))
		root.get("/deleted-topics").has("topics/1", "absent")
	})
}
