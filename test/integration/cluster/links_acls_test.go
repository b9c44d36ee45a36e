package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// rule returns a right to read. resource is "topic NAME" or "group NAME", where NAME may end in "*".
func rule(allow bool, user, resource string) *kadm.ACLBuilder {
	b := kadm.NewACLs().Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
	kind, name, _ := strings.Cut(resource, " ")
	if prefix, ok := strings.CutSuffix(name, "*"); ok && prefix != "" {
		name = prefix
		b.ResourcePatternType(kadm.ACLPatternPrefixed)
	}
	if kind == "topic" {
		b.Topics(name)
	} else {
		b.Groups(name)
	}
	if allow {
		return b.Allow("User:" + user).AllowHosts("*")
	}
	return b.Deny("User:" + user).DenyHosts("*")
}

func (s *site) grant(b *kadm.ACLBuilder) {
	s.t.Helper()
	results, err := s.Admin.CreateACLs(s.t.Context(), b)
	testclient.Must(s.t, err)
	testclient.Must(s.t, results[0].Err)
}

func (s *site) revoke(b *kadm.ACLBuilder) {
	s.t.Helper()
	results, err := s.Admin.DeleteACLs(s.t.Context(), b)
	testclient.Must(s.t, err)
	if len(results[0].Deleted) == 0 {
		s.t.Fatalf("no ACL was deleted: %v", results[0].Err)
	}
}

// awaitACLs waits until alice has exactly these ACLs.
func (s *site) awaitACLs(want ...string) {
	s.t.Helper()
	slices.Sort(want)
	wait.For(s.t, "the ACLs of alice", func() error {
		filter := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow("User:alice").AllowHosts().Deny("User:alice").DenyHosts()
		results, err := s.Admin.DescribeACLs(s.t.Context(), filter)
		var got []string
		for _, result := range results {
			for _, a := range result.Described {
				got = append(got, strings.ToLower(fmt.Sprint(a.Permission, " ", a.Type, " ", a.Name))+strings.Repeat("*", int(a.Pattern-kadm.ACLPatternLiteral)))
			}
		}
		if slices.Sort(got); err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("got %q (%v), want %q", got, err, want)
		}
		return nil
	})
}

// awaitRound returns the result of a round of a follower that began after the call.
func (s *site) awaitRound(of func(linkapi.Status) *linkapi.Following) *linkapi.Following {
	s.t.Helper()
	now := time.Now()
	return of(s.awaitStatus("another round", func(status linkapi.Status) bool { return of(status).Time.After(now) }))
}

func aclsOf(s linkapi.Status) *linkapi.Following { return s.ACLs }

func (s *site) linkAs(user string, source *site, prefix string) {
	s.t.Helper()
	spec := specFor(source)
	spec.Prefix = prefix
	spec.Groups = linkapi.Filter{}
	spec.ACLs = linkapi.Filter{Include: []string{"User:alice"}}
	s.do(linkapi.Command{Op: linkapi.OpCreate, Spec: spec, Credentials: source.loginAs(user)})
}

func TestACLsAndConfigsFollowWhileAnotherNodeIsTheController(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSecuredSite(t, embedded.Topic("orders", 1), embedded.Topic("salaries", 1), embedded.Topic("taken", 1))
		target := newSecuredSite(t, embedded.Nodes(3), embedded.Topic("eu.taken", 1))
		testclient.Must(t, target.Stop(1)) // it comes back as the coordinator of links, but not as the controller
		testclient.Must(t, target.Restart(t.Context(), 1))
		source.grant(rule(true, "alice", "topic *"))
		source.grant(rule(false, "*", "topic sal*"))
		source.grant(rule(true, "alice", "group app*"))
		source.grant(rule(true, "alice", "group both"))
		target.grant(rule(true, "alice", "group both"))
		target.linkAs("root", source, "eu.")
		target.awaitACLs("allow topic eu.orders", "allow topic eu.salaries", "deny topic eu.salaries", "allow group app*", "allow group both")
		source.setConfig("orders", "retention.ms", new("123456789"))
		target.awaitConfig("eu.orders", "retention.ms", "123456789")

		target.do(linkapi.Command{Op: linkapi.OpPromote, Topics: []string{"eu.orders"}})
		source.revoke(rule(true, "alice", "topic *"))
		source.revoke(rule(true, "alice", "group app*"))
		source.revoke(rule(true, "alice", "group both"))
		target.awaitACLs("allow topic eu.orders", "allow group both")
	})
}

func TestACLsStayWhenTheLinkMayNotReadThem(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSecuredSite(t, embedded.Topic("orders", 1), embedded.Allow("alice", "topic:orders", "Read"),
			embedded.Allow("link", "topic:orders", "Read", "DescribeConfigs"), embedded.Allow("link", "cluster", "Describe"))
		target := newSecuredSite(t)
		target.linkAs("link", source, "")
		if round := target.awaitRound(aclsOf); round.Count != 1 || len(round.Held) > 0 {
			t.Fatalf("the round is %+v", round)
		}
		source.revoke(kadm.NewACLs().Clusters().ResourcePatternType(kadm.ACLPatternLiteral).Operations().Allow().AllowHosts())
		status := target.awaitStatus("a problem", func(s linkapi.Status) bool { return s.ACLs.Problem != "" })
		mustSay(t, status.ACLs.Problem, "Describe right")
		target.awaitACLs("allow topic orders")
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "ACLs are not up to date")
	})
}

func TestACLsDoNotComeBack(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		east := newSecuredSite(t, embedded.Topic("orders", 1), embedded.Allow("alice", "group:app", "Read"), embedded.Allow("alice", "topic:*", "Read"))
		west := newSecuredSite(t)
		west.linkAs("root", east, "east.")
		east.linkAs("root", west, "west.")
		west.awaitACLs("allow group app", "allow topic east.orders")
		west.do(linkapi.Command{Op: linkapi.OpPause})
		east.revoke(rule(true, "alice", "group app"))
		east.awaitRound(aclsOf)
		east.awaitACLs("allow topic *")
		west.do(linkapi.Command{Op: linkapi.OpResume})
		west.awaitACLs("allow topic east.orders")
	})
}

func TestACLsThatHaveAnotherEffectHereAreReported(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSecuredSite(t, embedded.Topic("orders", 1), embedded.Allow("alice", "topic:orders", "Read"))
		for want, target := range map[string]*site{
			"has no authorizer":                 newSite(t),
			"true here and false on the source": newSecuredSite(t, embedded.Config("allow.everyone.if.no.acl.found", "true")),
		} {
			target.linkAs("root", source, "")
			mustFind(t, target.do(linkapi.Command{Op: linkapi.OpCheck}).Checked, true, "", want)
			_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
			mustSay(t, err, want, "--force")
		}
	})
}

func TestTopicIsNeverOpenBeforeItsACLsFollow(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSecuredSite(t, embedded.Topic("orders", 1), embedded.Allow("alice", "topic:orders", "Read"),
			embedded.Allow("link", "topic:orders", "Read", "DescribeConfigs"))
		target := newSecuredSite(t, embedded.Config("allow.everyone.if.no.acl.found", "true"))
		target.linkAs("link", source, "") // which may not read the ACLs
		status := target.awaitStatus("the topic is skipped", func(s linkapi.Status) bool { return len(s.Skipped)+len(s.Topics) > 0 })
		mustSay(t, status.Skipped, "would be open to all")

		target.do(linkapi.Command{Op: linkapi.OpSet, Credentials: source.loginAs("root")})
		target.awaitState("orders", linkapi.Copying)
		target.awaitACLs("allow topic orders")
	})
}

func TestRightsForARecreatedTopicDoNotOpenTheOldCopy(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSecuredSite(t, embedded.Topic("orders", 1), embedded.Topic("other", 1)), newSecuredSite(t)
		target.linkAs("root", source, "")
		_, err := source.Admin.DeleteTopic(t.Context(), "orders")
		testclient.Must(t, err)
		source.grant(rule(true, "alice", "topic orders"))
		source.grant(rule(true, "alice", "topic other"))
		target.awaitRound(aclsOf)
		target.awaitACLs("allow topic other")
	})
}
