package replica

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// refusals answers each request with the next code, and notes how often it was asked.
type refusals struct {
	codes []int16
	asked atomic.Int32
}

func (r *refusals) AssignReplicasToDirs(_ context.Context, req *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, error) {
	p := kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition{Partition: req.Directories[0].Topics[0].Partitions[0].Partition, ErrorCode: r.codes[r.asked.Add(1)-1]}
	topic := kmsg.AssignReplicasToDirsResponseDirectoryTopic{TopicID: req.Directories[0].Topics[0].TopicID, Partitions: []kmsg.AssignReplicasToDirsResponseDirectoryTopicPartition{p}}
	return &kmsg.AssignReplicasToDirsResponse{Directories: []kmsg.AssignReplicasToDirsResponseDirectory{{Topics: []kmsg.AssignReplicasToDirsResponseDirectoryTopic{topic}}}}, nil
}

// TestAssignedAgain: while a partition has no leader the controller is told again where a replica is, and the operator once what to do; what else it refuses it
// has judged.
func TestAssignedAgain(t *testing.T) {
	for last, code := range map[string]int16{"taken": 0, "refused": kerr.NotLeaderForPartition.Code} {
		synctest.Test(t, func(t *testing.T) {
			c := &refusals{codes: slices.Repeat([]int16{kerr.LeaderNotAvailable.Code, kerr.LeaderNotAvailable.Code, code}, 2)}
			var logged bytes.Buffer
			a := NewAssigner(AssignerConfig{
				BrokerEpoch: func() int64 { return 1 }, Controller: c, Ready: func() bool { return true }, Logger: slog.New(slog.NewTextHandler(&logged, nil)),
				TopicName: func(ids.TopicID) string { return "t" },
			})
			a.Start()
			defer a.Stop()
			key := PartitionKey{Topic: ids.NewUUID(), Partition: 7}
			for settled := range 2 {
				a.Assign(key, ids.NewUUID())
				synctest.Wait()
				if n := int(c.asked.Load()); n != 3*settled+1 {
					t.Errorf("%s: told %d times without a pause", last, n)
				}
				time.Sleep(10 * assignBackoff)
				synctest.Wait()
				if n := int(c.asked.Load()); n != 3*settled+3 || a.hasPending() {
					t.Errorf("%s: told %d times, is there more to tell: %v", last, n, a.hasPending())
				}
				if n := strings.Count(logged.String(), "partition=t-7"); n != settled+1 {
					t.Errorf("%s: the operator was told %d times of %d: %s", last, n, settled+1, &logged)
				}
			}
		})
	}
}
