package admin

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShortReplicas(t *testing.T) {
	sizes := make(map[int32]map[TopicPartition]Size)
	for id, start := range map[int32]int64{1: 10, 2: 2000, 3: 500, 4: 0} {
		sizes[id] = map[TopicPartition]Size{{"t", 0}: {Tiering: &Tiering{LocalStartOffset: start}}}
	}
	for _, c := range []struct {
		isr  []int32
		want string
	}{
		{[]int32{1, 2, 3}, "1990 offsets, which the leader has on disk but an in-sync replica on broker 2 lacks"},
		{[]int32{1, 3}, "490 offsets"},
		{[]int32{1, 4}, ""},
		{[]int32{1, 5}, "perhaps more of 1 partition"},
		{[]int32{1}, "perhaps more of 1 partition"},
	} {
		partition := kmsg.MetadataResponseTopicPartition{Leader: 1, Replicas: []int32{1, 2, 3, 4, 5}, ISR: c.isr}
		topic := kmsg.MetadataResponseTopic{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{partition}}
		got := countShortReplicas(topic, 2, sizes).String()
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("with ISR %v, the clause is %q, want %q", c.isr, got, c.want)
		}
	}
}
