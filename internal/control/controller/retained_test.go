package controller

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// newRetainingCluster keeps deleted topics for a second, whatever its level.
func newRetainingCluster(t *testing.T, level int16) *remoteCluster {
	c := newRemoteCluster(t, level)
	c.accept(&metadata.ConfigRecord{Resource: allBrokers, Name: undelete.RetentionConfig, Value: new("1000")})
	c.core.looked = time.UnixMilli(5000)
	return c
}

// remove deletes or purges topic t, and returns the error code.
func (c *remoteCluster) remove(purge bool) int16 {
	req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}}
	undelete.DeletionField.Set(&req.UnknownTags, undelete.Deletion{Purge: purge})
	resp, recs := c.core.DeleteTopics(req)
	c.accept(recs...)
	return resp.Topics[0].ErrorCode
}

func TestDeletedTopicsAreNotErasedInSilenceBeforeTheUpgrade(t *testing.T) {
	c := newRetainingCluster(t, metadata.TieringVersion-1)
	refusal := c.core.checkDeletedRetention(allBrokers, map[string]string{undelete.RetentionConfig: "1"})
	if refusal == nil || !strings.Contains(refusal.Message, "moldau cluster upgrade") {
		t.Errorf("setting the time: %v", refusal)
	}
	if code := c.remove(false); code != kerr.PolicyViolation.Code || c.core.pending.TopicCount() != 1 {
		t.Errorf("a deletion has code %d, and leaves %d topics", code, c.core.pending.TopicCount())
	}
	if code := c.remove(true); code != 0 || c.core.pending.TopicCount() != 0 {
		t.Errorf("a purge has code %d, and leaves %d topics", code, c.core.pending.TopicCount())
	}
}

func TestDeletedTopicsOfOneNameSurviveASnapshotAndExpire(t *testing.T) {
	c := newRetainingCluster(t, metadata.TieringVersion)
	create := func(id ids.TopicID) {
		c.accept(
			&metadata.TopicRecord{Name: "t", TopicID: id},
			&metadata.PartitionRecord{TopicID: id, Partition: metadata.Partition{Replicas: []ids.NodeID{1}, ISR: []ids.NodeID{1}, Leader: 1}},
		)
	}
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 50)))
	c.accept(&metadata.ConfigRecord{Resource: metadata.ConfigResource{Type: metadata.ResourceTopic, Name: "t"}, Name: "retention.ms", Value: new("7")})
	c.remove(false)
	create(testID(60))
	c.core.looked = time.UnixMilli(5500)
	c.remove(false)
	create(testID(50))

	snapshot := c.core.pending.AppendSnapshot(nil)
	img, err := metadata.ReadSnapshot(snapshot, 1, 1)
	if err != nil || !bytes.Equal(img.AppendSnapshot(nil), snapshot) {
		t.Fatalf("the snapshot does not give the same image: %v", err)
	}
	if first, ok := img.RetainedTopic(remotePartition.Topic); !ok || first.Configs["retention.ms"] != "7" || first.RemoteLogs[0].End != 50 {
		t.Fatalf("the first topic is %+v", first)
	}

	c.accept(c.core.ExpireRetained(time.UnixMilli(6000)).Records...)
	_, firstErased := c.core.pending.DeletedRemoteTopic(remotePartition.Topic)
	if _, secondKept := c.core.pending.RetainedTopic(testID(60)); !firstErased || !secondKept {
		t.Errorf("the first topic is erased: %t; the second is kept: %t", firstErased, secondKept)
	}
}
