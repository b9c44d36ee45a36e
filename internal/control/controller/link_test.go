package controller

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// newLinkCluster is a remoteCluster whose topic is read-only under the link "east".
func newLinkCluster(t *testing.T) (*remoteCluster, *RemoteClient) {
	c := newRemoteCluster(t, metadata.LinksVersion)
	client := c.client(1, 10)
	c.want(granted, client.CommitLink(t.Context(), metadata.LinkRecord{Link: metadata.Link{Name: "east", Version: 1}}))
	c.want(granted, c.changeLinked(func(next *metadata.LinkedTopic) { next.Link = "east" }))
	return c, client
}

func (c *remoteCluster) topic() *metadata.Topic {
	t, _ := c.core.pending.TopicByID(remotePartition.Topic)
	return t
}

func (c *remoteCluster) changeLinked(edit func(*metadata.LinkedTopic)) error {
	next := c.topic().NextLink()
	edit(next)
	return c.client(1, 10).CommitLinkedTopics(c.t.Context(), []metadata.LinkedTopicRecord{{TopicID: remotePartition.Topic, Link: *next}})
}

func TestLinkChangesNeedTheCurrentVersion(t *testing.T) {
	c, client := newLinkCluster(t)
	for _, err := range []error{
		client.CommitLink(t.Context(), metadata.LinkRecord{Link: metadata.Link{Name: "east", Version: 1, Paused: true}}),
		c.changeLinked(func(next *metadata.LinkedTopic) { next.Version-- }),
		c.changeLinked(func(next *metadata.LinkedTopic) { next.Partitions = nil }),
	} {
		if !IsOutdated(err) {
			t.Errorf("got %v, want an outdated change", err)
		}
	}
}

func TestLinkIsRemovedWithItsNotesOnceNoTopicNeedsIt(t *testing.T) {
	c, client := newLinkCluster(t)
	c.want(granted, client.CommitLinkNotes(t.Context(), "east", map[string]*string{"acl": new("made")}))
	snapshot, err := metadata.ReadSnapshot(c.core.pending.AppendSnapshot(nil), 0, 0)
	if err != nil || !reflect.DeepEqual(slices.Collect(snapshot.Records()), slices.Collect(c.core.pending.Records())) {
		t.Fatalf("a snapshot does not give the same image: %v", err)
	}
	if _, ok := snapshot.Link("east"); !ok || len(slices.Collect(snapshot.LinkedTopics("east"))) != 1 {
		t.Fatal("a snapshot lacks the link or its topic")
	}

	removal := metadata.LinkRecord{Link: metadata.Link{Name: "east", Version: 2}, Remove: true}
	c.want(rejected, client.CommitLink(t.Context(), removal))
	c.want(granted, c.changeLinked(func(next *metadata.LinkedTopic) { next.State = metadata.LinkPromoted }))
	c.want(granted, client.CommitLink(t.Context(), removal))
	if notes := c.core.pending.Config(metadata.LinkNotes("east")); notes != nil {
		t.Errorf("the notes are still %v", notes)
	}
	c.want(rejected, c.changeLinked(func(next *metadata.LinkedTopic) { next.State = metadata.LinkReversing }))
}

func TestCutBeginsAnEpochAndSparesTheBucket(t *testing.T) {
	c, _ := newLinkCluster(t)
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	c.want(rejected, c.changeLinked(func(next *metadata.LinkedTopic) {
		next.Partitions[0] = metadata.LinkedPartition{Cut: 9, CutEpoch: metadata.NextCutEpoch}
	}))
	c.want(granted, c.changeLinked(func(next *metadata.LinkedTopic) {
		next.Partitions[0] = metadata.LinkedPartition{Cut: 10, CutEpoch: metadata.NextCutEpoch}
	}))
	if topic := c.topic(); topic.Link.Partitions[0].CutEpoch != 1 || topic.Partitions[0].LeaderEpoch != 1 {
		t.Fatalf("the cut is %+v, and the partition %+v", topic.Link.Partitions[0], topic.Partitions[0])
	}
	c.want(rejected, c.commit(1, 0, 1, uploaded(2, 2, 0, 20))) // an upload that was under way
}

func TestSavedTopicGetsTheACLsOfItsOriginal(t *testing.T) {
	c, client := newLinkCluster(t)
	rule := acl.Rule{
		Resource: acl.Topic, Pattern: acl.Literal, Name: "t",
		Operation: acl.Read, Permission: kmsg.ACLPermissionTypeAllow, Principal: "User:alice", Host: acl.Wildcard,
	}
	stranger := rule
	stranger.Pattern, stranger.Name, stranger.Principal = acl.Prefixed, "t.", "User:frank"
	c.accept(&metadata.ACLRecord{Rule: rule}, &metadata.ACLRecord{Rule: stranger})
	for range 2 {
		c.want(granted, client.CreateSavedTopic(t.Context(), "t.cut", remotePartition.Topic, map[string]string{"retention.ms": "-1"}))
	}
	rule.Name = "t.cut"
	stranger.Pattern, stranger.Name, stranger.Permission = acl.Literal, "t.cut", acl.Deny
	if rules := c.core.pending.ACLs(); !rules.Has(rule) || !rules.Has(stranger) || rules.Len() != 4 {
		t.Errorf("the ACLs are %v", slices.Collect(rules.All()))
	}
}
