package services

import (
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

func (s *session) commandLink(cmd linkapi.Command) {
	s.t.Helper()
	client, ctx := s.client()
	cmd.Name = "l"
	_, err := admin.SendLinkCommand(ctx, client, cmd)
	s.Must(err)
}

func TestAnyClusterWithoutLinks(t *testing.T) {
	onAnyCluster(t, func(t *testing.T, s *session) {
		supported := "true"
		if s.get("/cluster").at("product") != `"moldau"` {
			supported = "false"
		}
		s.get("/links").has("supported", supported, "links", "[]")
		s.want(404, "GET /links/missing", "")
		s.want(404, "POST /links/missing/pause", "{}")
	})
}

func TestLinks(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		from := securedCluster(t, nil)
		source := newSession(t, api.Config{}, "root", from.ClientOptions("root")...)
		s := newSession(t, api.Config{}, "", testcluster.Start(t, embedded.Topic("taken", 1)).ClientOptions("")...)
		for _, topic := range []string{"a.b", "a-b", "taken"} {
			source.fill(topic, "1", "2")
		}
		s.commandLink(linkapi.Command{
			Op:          linkapi.OpCreate,
			Spec:        &linkapi.Spec{Source: from.Addrs(), Topics: linkapi.All(), Connections: 1},
			Credentials: &linkapi.Credentials{Source: from.ClientProperties("root")},
		})
		s.until("/links/l/topics/a.b", "partitions/0/end_offset", "2").has("partitions/0/source_end_offset", "2", "topic/name", `"a.b"`)
		s.until("/links", "links/0/lag_records", "0").has("links/0/state", `"active"`, "links/0/problems", "1")
		s.until("/links/l", "skipped/0/name", `"taken"`).omits("root-password").has("definition/topics/include", `[".*"]`, "groups", "null")
		s.get("/topics/a.b").has("link", `{"name":"l","source_name":"a.b"}`)
		s.get("/topics/taken").has("link", "null")
		s.want(404, "GET /links/l/topics/missing", "")
		s.want(422, "GET /links/l/topics/taken", "").says("none of the link's topics")

		s.want(422, "POST /links/l/pause", `{"topics": []}`).says("body.topics")
		s.want(200, "POST /links/l/pause", `{"topics": ["a.b"]}`).says("still has the records")
		s.until("/links", "links/0/topic_states", `{"copying":1,"paused":1}`)
		s.want(200, "POST /links/l/pause", "{}")
		s.get("/links/l").has("summary/state", `"paused"`, "topics/name=a-b/state", `"paused"`)
		s.want(200, "POST /links/l/resume", "{}")
		s.until("/links", "links/0/topic_states", `{"copying":2}`)

		s.commandLink(linkapi.Command{Op: linkapi.OpPromote, Topics: []string{"a-b"}})
		s.get("/topics/a-b").has("link", "null")
		s.get("/links/l/topics/a-b").has("topic/state", `"promoted"`, "partitions", "[]")
	})
}

func TestLagOfALinkThatHasNotSeenItsSourceIsNull(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		from, to := testcluster.Start(t, embedded.Topic("t", 1)), testcluster.Start(t)
		s := newSession(t, api.Config{}, "", to.ClientOptions("")...)
		s.commandLink(linkapi.Command{Op: linkapi.OpCreate, Spec: &linkapi.Spec{Source: from.Addrs(), Topics: linkapi.All(), Connections: 1}})
		s.until("/links/l", "topics/0/lag_records", "0")
		s.Must(from.Stop())
		s.Must(to.Stop())
		s.Must(to.Restart(t.Context()))
		s.until("/links/l", "topics/0/state", `"failing"`).has("summary/lag_records", "null", "summary/lag_seconds", "null")
	})
}
