package cluster

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// reverseOf returns the command that makes a site follow the one that has taken over.
func reverseOf(primary *site) linkapi.Command {
	spec := specFor(primary)
	spec.Topics = linkapi.Filter{}
	return linkapi.Command{Op: linkapi.OpReverse, Spec: spec}
}

// savedIn returns each record of a topic with saved records as FORMER_OFFSET=VALUE.
func (s *site) savedIn(topic string) (all []string) {
	s.t.Helper()
	records, err := s.records(topic, true)
	testclient.Must(s.t, err)
	for _, r := range records {
		all = append(all, string(r.Headers[len(r.Headers)-1].Value)+"="+string(r.Value))
	}
	return all
}

func TestReverseSavesWhatFailoverLost(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		east, west := newSite(t, embedded.Nodes(3), embedded.Topic("orders", 2)), newSite(t)
		west.link(specFor(east))
		early, late, never := east.begin("early"), east.begin("late"), east.begin("never")
		write(t, late, "orders", 0, "committed late")
		write(t, early, "orders", 0, "committed early")
		end(t, early, kgo.TryCommit)
		wait.Until(t, "the marker is written", func() bool {
			_, ends, err := east.bounds("orders", false)
			return err == nil && ends[0] == 3
		})
		write(t, never, "orders", 0, "aborted")
		write(t, east.Client, "orders", 1, "common")
		awaitSame(east, west, "orders")
		west.do(linkapi.Command{Op: linkapi.OpFailover})

		write(t, east.Client, "orders", 0, "not copied")
		end(t, late, kgo.TryCommit)
		end(t, never, kgo.TryAbort)
		var offsets kadm.Offsets
		offsets.AddOffset("orders", 0, 5, -1)
		testclient.Must(t, east.Admin.CommitAllOffsets(t.Context(), "only-east", offsets))
		write(t, west.Client, "orders", 0, "west 1", "west 2")
		testclient.Must(t, east.Stop(3)) // it misses the cut

		reversed := east.do(reverseOf(west)).Reversed
		if len(reversed) != 1 || reversed[0].Partitions[0].Diverges != 4 || reversed[0].Partitions[1].Diverges != 1 {
			t.Fatalf("the reversal reports %+v", reversed)
		}
		if got := east.savedIn(reversed[0].SavedTopic); !slices.Equal(got, []string{"0=committed late", "4=not copied"}) {
			t.Fatalf("it has saved %q", got)
		}
		awaitSame(west, east, "orders")
		committed, err := east.Admin.FetchOffsets(t.Context(), "only-east")
		testclient.Must(t, err)
		if at, _ := committed.Lookup("orders", 0); at.At != 4 {
			t.Errorf("the group is at offset %d, want the cut at 4", at.At)
		}

		testclient.Must(t, east.Restart(t.Context(), 3))
		east.awaitFullISR("orders")
		east.do(linkapi.Command{Op: linkapi.OpPromote})
		write(t, east.NewClient(), "orders", 0, "east again")
		_, err = east.try(linkapi.Command{Op: linkapi.OpReverse})
		mustSay(t, err, "it took over after")
		if back := west.do(linkapi.Command{Op: linkapi.OpReverse}).Reversed; len(back) != 1 || back[0].Saved != 0 {
			t.Fatalf("the second reversal reports %+v", back)
		}
		awaitSame(east, west, "orders")
		for node := 1; node <= 3; node++ { // each replica leads in turn
			testclient.Must(t, east.Stop(node))
			east.mustHave("orders", "0@1=committed early", "0@6=west 1", "0@7=west 2", "0@8=east again", "1@0=common")
			testclient.Must(t, east.Restart(t.Context(), node))
			east.awaitFullISR("orders")
		}
	})
}

func (s *site) awaitFullISR(topic string) {
	s.t.Helper()
	wait.Until(s.t, "all replicas are in sync", func() bool {
		topics, err := s.Admin.ListTopics(s.t.Context(), topic)
		return err == nil && topics[topic].Err == nil && !slices.ContainsFunc(topics[topic].Partitions.Sorted(),
			func(p kadm.PartitionDetail) bool { return len(p.ISR) < len(p.Replicas) })
	})
}

func TestReverseRefusesToCutWhatWasCompacted(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		east := newSite(t, embedded.Config("log.cleaner.backoff.ms", "10"),
			embedded.Topic("table", 1, "cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0"))
		west := newSite(t)
		write(t, east.Client, "table", 0, "key")
		west.link(specFor(east))
		awaitSame(east, west, "table")
		west.do(linkapi.Command{Op: linkapi.OpFailover})
		wait.Until(t, "the copied record is compacted away", func() bool {
			write(t, east.Client, "table", 0, "key")
			return east.values("table")[0] != "0@0=key"
		})

		mustFollowAsNewCopy(t, east, west, "compaction has already removed")
	})
}

// Only the marker is beyond the cut, but compaction or the bucket has relied on it.
func TestReverseRefusesToCutAMarkerThatWasReliedOn(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		config, cause string
		relied        func(*site) bool
	}{
		{config: "cleanup.policy=compact", cause: "compaction has already removed", relied: func(s *site) bool {
			return slices.Equal(s.values("table"), []string{"0@1=key"})
		}},
		{config: "remote.storage.enable=true", cause: "already in the bucket", relied: func(s *site) bool {
			last, err := s.Admin.ListLatestRemoteOffsets(s.t.Context(), "table")
			return err == nil && last["table"][0].Offset == 1
		}},
	} {
		t.Run(c.config, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				east := newSite(t, embedded.TieredStorage(), embedded.Config("log.cleaner.backoff.ms", "10"),
					embedded.Config("remote.log.manager.task.interval.ms", "50"),
					embedded.Topic("table", 1, c.config, "segment.ms=1", "min.cleanable.dirty.ratio=0"))
				west := newSite(t)
				write(t, east.Client, "table", 0, "key")
				open := east.begin("open")
				write(t, open, "table", 0, "key")
				west.link(specFor(east))
				awaitSame(east, west, "table")
				west.do(linkapi.Command{Op: linkapi.OpFailover})
				end(t, open, kgo.TryCommit)
				wait.Until(t, "the commit is relied on", func() bool { return c.relied(east) })
				mustFollowAsNewCopy(t, east, west, c.cause)
			})
		})
	}
}

// mustFollowAsNewCopy reverses east, whose topic "table" cannot be cut, and follows the advice.
func mustFollowAsNewCopy(t *testing.T, east, west *site, cause string) {
	t.Helper()
	outcome, err := east.try(reverseOf(west))
	mustSay(t, err, cause, "delete the topic here")
	if len(east.savedIn(outcome.Reversed[0].SavedTopic)) == 0 {
		t.Fatal("nothing is saved")
	}
	east.awaitState("table", linkapi.Stopped)
	_, err = east.Admin.DeleteTopic(t.Context(), "table")
	testclient.Must(t, err)
	east.awaitState("table", linkapi.Copying)
	awaitSame(west, east, "table")
}

func TestReverseNamesWhatOnlyThisSideHas(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		east := newSecuredSite(t, embedded.Topic("orders", 1), embedded.Allow("alice", "topic:ord*", "Read"), embedded.Allow("alice", "group:app", "Read"))
		west := newSecuredSite(t)
		west.linkAs("root", east, "")
		west.awaitACLs("allow topic orders", "allow group app")
		west.do(linkapi.Command{Op: linkapi.OpFailover})
		west.revoke(rule(true, "alice", "topic orders"))
		_, err := east.Admin.CreateTopic(t.Context(), 1, 1, nil, "late")
		testclient.Must(t, err)

		cmd := reverseOf(west)
		cmd.Credentials = west.loginAs("root")
		notes := east.do(cmd).Notes
		mustSay(t, notes, "no copy of 1 topic: late", "only this cluster has it")
		status := east.awaitState("orders", linkapi.Copying)
		if len(notes) != 2 || status.Problem != "" {
			t.Fatalf("the notes are %q, and the topic is %+v", notes, status)
		}
		if spec := east.do(linkapi.Command{Op: linkapi.OpStatus}).Links[0].Spec; len(spec.Groups.Include) > 0 {
			t.Errorf("the link copies the groups %v, which the opposite one left out", spec.Groups)
		}
		_, err = east.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "may have been revoked", "--force")
	})
}

func TestReverseDoesNotDropSchemasUnnoticed(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		east, west := newSite(t, embedded.SchemaRegistry(), embedded.Topic("orders", 1)), newSite(t, embedded.SchemaRegistry())
		spec := specFor(east)
		spec.Subjects = linkapi.All()
		spec.SourceRegistry, spec.TargetRegistry = east.SchemaRegistryURL(), west.SchemaRegistryURL()
		west.link(spec)
		west.do(linkapi.Command{Op: linkapi.OpFailover})

		cmd := reverseOf(west)
		cmd.Spec.Subjects = linkapi.All()
		_, err := east.try(cmd)
		mustSay(t, err, "--source-registry", west.SchemaRegistryURL())
		cmd.Spec.SourceRegistry, cmd.Spec.TargetRegistry = west.SchemaRegistryURL(), east.SchemaRegistryURL()
		east.do(cmd)
		east.awaitState("orders", linkapi.Copying)
	})
}
