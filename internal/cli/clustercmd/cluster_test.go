package clustercmd

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
)

// threeBrokers has brokers 1 to 3, each a voter, 2 as the controller, and a topic with two partitions.
func threeBrokers() *admin.Cluster {
	v := &admin.Cluster{Quorum: &admin.Quorum{Leader: 2, Epoch: 5, HighWatermark: 40}}
	for id := int32(1); id <= 3; id++ {
		v.Members = append(v.Members, kmsg.DescribeClusterResponseBroker{NodeID: id, Host: "127.0.0.1", Port: 9091 + id})
		v.Quorum.Voters = append(v.Quorum.Voters, admin.QuorumNode{ID: id, LogEnd: 41 - int64(id), HeardMs: 100_000 - int64(id)})
	}
	all := []int32{1, 2, 3}
	v.Topics = []kmsg.MetadataResponseTopic{{Partitions: []kmsg.MetadataResponseTopicPartition{
		{Leader: 1, Replicas: all, ISR: all}, {Leader: 2, Replicas: all, ISR: all}}}}
	return v
}

func TestPrintHealth(t *testing.T) {
	const summary = ": controller 2, brokers up: 3, topics: 1, partitions: 2\n"
	problems := []admin.Problem{{What: "a", Do: "x"}, {What: "b", Do: "y"}, {What: "c", Do: "y"}}
	for _, tt := range []struct {
		problems, warnings []admin.Problem
		want               string
		err                error
	}{
		{nil, nil, "Healthy" + summary, nil},
		{nil, problems[:1], "Healthy" + summary + "\n- Warning: a\n  To do: x\n", nil},
		{problems, nil, "NOT healthy" + summary + "\n- a\n  To do: x\n\n- b\n- c\n  To do: y\n", command.ErrSilent},
	} {
		h := &admin.Health{Healthy: tt.problems == nil, Controller: 2, Brokers: 3, Topics: 1, Partitions: 2, Problems: tt.problems, Warnings: tt.warnings}
		var out bytes.Buffer
		if err := printHealth(&command.Env{Stdout: &out}, h, &command.OutputFlag{}); !errors.Is(err, tt.err) || out.String() != tt.want {
			t.Errorf("%q, %v; want %q, %v", out.String(), err, tt.want, tt.err)
		}
	}
}

func TestBrokersTable(t *testing.T) {
	v := threeBrokers()
	v.Members[0].Rack, v.Members[0].IsFenced, v.Members = kmsg.StringPtr("a"), true, v.Members[:2]
	v.Topics[0].Partitions[0].Leader = -1
	v.Topics[0].Partitions[0].ISR = []int32{2}
	var out bytes.Buffer
	if err := printBrokers(&command.Env{Stdout: &out}, v, &command.OutputFlag{}); err != nil {
		t.Fatal(err)
	}
	want := `ID ADDRESS RACK STATE LEADS REPLICAS IN SYNC
1 127.0.0.1:9092 a fenced 0 2 1
2 127.0.0.1:9093 - up, controller 1 2 2
3 - - missing 0 2 1
`
	if got := clitest.Squeeze(out.String()); got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	// A controller that is no broker is in no row.
	v.Quorum.Leader = 7
	out.Reset()
	if err := printBrokers(&command.Env{Stdout: &out}, v, &command.OutputFlag{}); err != nil || !strings.Contains(out.String(), "\nThe controller is node 7, a controller-only node;") || strings.Contains(out.String(), "up, controller") {
		t.Errorf("%v: %s", err, out.String())
	}
}

func TestQuorumTable(t *testing.T) {
	q := threeBrokers().Quorum
	q.Voters[0].Address, q.Voters[2].HeardMs = "127.0.0.1:9143", -1
	q.Observers = []admin.QuorumNode{{ID: 9, LogEnd: -1, HeardMs: 99_000}}
	var out bytes.Buffer
	env := &command.Env{Stdout: &out}
	if err := printQuorum(env, q, &command.OutputFlag{}); err != nil {
		t.Fatal(err)
	}
	want := `Node 2 leads, epoch 5, high watermark 40

NODE ROLE ADDRESS LOG END BEHIND LAST CONTACT
1 voter 127.0.0.1:9143 40 0 0s ago
2 leader - 39 0 now
3 voter - 38 1 never
9 observer - - - 999ms ago
`
	if got := clitest.Squeeze(out.String()); got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	out.Reset()
	if err := printQuorum(env, &admin.Quorum{Leader: -1}, &command.OutputFlag{}); err != nil || !bytes.HasPrefix(out.Bytes(), []byte("No node leads, epoch 0")) {
		t.Errorf("%q, %v", out.String(), err)
	}
}
