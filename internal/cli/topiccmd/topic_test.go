package topiccmd

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
)

func sampleTopic(replicas ...int32) kadm.TopicDetail {
	return kadm.TopicDetail{Topic: "orders", ID: kadm.TopicID{1}, Partitions: kadm.PartitionDetails{
		0: {Topic: "orders", Partition: 0, Leader: 1, Replicas: replicas, ISR: replicas[:1]},
		1: {Topic: "orders", Partition: 1, Leader: -1, Replicas: replicas},
	}}
}

// TestDescribeTable: configs that differ from the default with who set them, and the
// row of promises that applies.
func TestDescribeTable(t *testing.T) {
	configs := []kadm.Config{
		{Key: "ack.durability", Value: new("auto"), Source: kmsg.ConfigSourceDefaultConfig},
		{Key: "retention.ms", Value: new("5"), Source: kmsg.ConfigSourceDynamicTopicConfig},
		{Key: "segment.ms", Value: new("6"), Source: kmsg.ConfigSourceStaticBrokerConfig},
		{Key: "secret", Sensitive: true, Source: kmsg.ConfigSourceDynamicBrokerConfig},
		{Key: "min.insync.replicas", Value: new("2"), Source: kmsg.ConfigSourceDefaultConfig},
	}
	var out bytes.Buffer
	env := &command.Env{Stdout: &out}
	if err := printDescribed(env, []describedTopic{describeTopic(sampleTopic(1, 2, 3), configs, nil, false)}, &command.OutputFlag{}); err != nil {
		t.Fatal(err)
	}
	want := `Topic orders, id AQAAAAAAAAAAAAAAAAAAAA

PARTITION  LEADER  REPLICAS  IN SYNC  START  END  SIZE
0          1       1,2,3     1        -      -    -
1          none    1,2,3     none     -      -    -

CONFIG        VALUE     SET BY
retention.ms  5         topic
segment.ms    6         static broker config
secret        (hidden)  dynamic broker config

Durability guarantees (ack.durability auto):
ACKS  ACKNOWLEDGED WHEN  SURVIVES
all  the operating system of every in-sync replica has it; if  a process crash; the loss of any one machine, disk
only one is in sync, it has also synced it to disk;  included
rejected if fewer than 2 are in sync
1  the leader's operating system has it  nothing if leadership moves to a replica that has not
fetched it, as after a crash
0  never  nothing is guaranteed
`
	if got := clitest.Squeeze(out.String()); got != clitest.Squeeze(want) {
		t.Errorf("%s\nwant\n%s", got, want)
	}
	if all := describeTopic(sampleTopic(1), configs, nil, true); len(all.Configs) != len(configs) {
		t.Errorf("%d configs with --all, want %d", len(all.Configs), len(configs))
	}
	out.Reset() // log.retention.hours in the broker's file makes a retention.ms whose source is a default, as in Apache Kafka
	if err := printDescribedTopic(env, &describedTopic{}); err != nil || !strings.Contains(out.String(), "\nAll configs have their default values; -a shows them.\n") {
		t.Errorf("%s%v", out.String(), err)
	}
}

// TestDescribeCompaction: what a compacted topic keeps, when it is cleaned, and how long tombstones stay.
func TestDescribeCompaction(t *testing.T) {
	const day = "86400000"
	for _, c := range []struct {
		policy, ratio, least, most, tombstones string
		want                                   compaction
	}{
		{"compact", "0.5", "0", "9223372036854775807", day, compaction{"the latest record of each key",
			"more than 0.5 of the log is uncompacted", "are kept for 24h0m0s after the first compaction that sees them"}},
		{"compact,delete", "0.01", "60000", day, "0", compaction{"the latest record of each key, until retention deletes it",
			"more than 0.01 of the log is uncompacted; records younger than 1m0s are not compacted; at the latest 24h0m0s after a record was written",
			"are kept for 0s after the first compaction that sees them"}},
		{"compact", "0.5", "9223372036854775807", "9223372036854775807", "9223372036854775807", compaction{"the latest record of each key",
			"never, as min.compaction.lag.ms is unlimited", "are kept forever"}},
	} {
		values := map[string]string{"cleanup.policy": c.policy, "min.cleanable.dirty.ratio": c.ratio, "min.compaction.lag.ms": c.least,
			"max.compaction.lag.ms": c.most, "delete.retention.ms": c.tombstones}
		got := compactionOf(values)
		if got == nil || *got != c.want {
			t.Errorf("%v: %+v", values, got)
		}
		var out bytes.Buffer
		if err := printDescribedTopic(&command.Env{Stdout: &out}, &describedTopic{Compaction: got}); err != nil {
			t.Fatal(err)
		}
		// The cells wrap, which interleaves their words.
		words := func(text string) []string { return slices.Sorted(strings.FieldsSeq(text)) }
		_, printed, _ := strings.Cut(clitest.Squeeze(out.String()), "\nCompaction:\nKEEPS CLEANED WHEN TOMBSTONES\n")
		if want := c.want.Keeps + " " + c.want.Cleaned + " " + c.want.Tombstones; !slices.Equal(words(printed), words(want)) {
			t.Errorf("%s\nwant at the end\n%s", out.String(), want)
		}
	}
	if got := compactionOf(map[string]string{"cleanup.policy": "delete"}); got != nil {
		t.Errorf("of a topic that is not compacted: %+v", got)
	}
}

// TestPromises: each row of the design's table of acknowledgements.
func TestPromises(t *testing.T) {
	for _, c := range []struct {
		configs            map[string]string
		replicas           int
		answered, survives string // of acks=all
	}{
		{map[string]string{"ack.durability": "auto"}, 1, "the only replica has synced it to disk", "a process crash; power loss"},
		{map[string]string{"ack.durability": "auto", "min.insync.replicas": "2"}, 1, "the only replica has synced it to disk", "a process crash; power loss"},
		{map[string]string{"ack.durability": "auto"}, 2, "the operating system of every in-sync replica has it; if only one", "a process crash; the loss of one machine while both are in sync"},
		{map[string]string{"ack.durability": "auto", "min.insync.replicas": "2"}, 3, "the operating system of every in-sync replica has it; if only one", "a process crash; the loss of any one machine, disk included"},
		{map[string]string{"ack.durability": "auto", "min.insync.replicas": "1"}, 3, "the operating system of every in-sync replica has it; if only one", "a process crash; the loss of a machine while another is in sync"},
		{map[string]string{"ack.durability": "fsync"}, 3, "every in-sync replica has synced it to disk", "a process crash; power loss of the whole site"},
		{map[string]string{"ack.durability": "os", "flush.messages": "1"}, 1, "every in-sync replica has synced it to disk", "a process crash; power loss of the whole site"},
		{map[string]string{"ack.durability": "os"}, 1, "the operating system of every in-sync replica has it", "a process crash, but not power loss"},
		{nil, 3, "the operating system of every in-sync replica has it", "a process crash; the loss of a machine while another is in sync"},
		{map[string]string{"ack.durability": "fsync", "min.insync.replicas": "2"}, 3, "every in-sync replica has synced it to disk; rejected if fewer than 2 are in sync", "a process crash; power loss of the whole site"},
	} {
		rows := promises(c.configs, c.replicas)
		if strings.Contains(rows[0].Answered, "rejected") != (c.replicas > 1 && c.configs["min.insync.replicas"] == "2") {
			t.Errorf("%v, %d replicas: %s", c.configs, c.replicas, rows[0].Answered)
		}
		if all := rows[0]; len(rows) != 3 || all.Acks != "all" || !strings.HasPrefix(all.Answered, c.answered) || all.Survives != c.survives {
			t.Errorf("%v, %d replicas: %+v", c.configs, c.replicas, rows)
		}
	}
}

func TestListTables(t *testing.T) {
	var out bytes.Buffer
	env := &command.Env{Stdout: &out}
	topics := []kadm.TopicDetail{sampleTopic(1, 2, 3)}
	if err := printTopics(env, listedTopics(topics, nil, nil), &listFlags{}); err != nil || out.String() != "NAME    PARTITIONS  REPLICAS\norders  2           3\n" {
		t.Errorf("%q, %v", out.String(), err)
	}
	out.Reset()
	if err := printTopics(env, listedTopics(nil, nil, nil), &listFlags{output: command.OutputFlag{Format: "json"}}); err != nil || out.String() != "[]\n" {
		t.Errorf("no topics: %q, %v", out.String(), err)
	}
}

// TestResultsOfTopics: what could be done is printed, what could not is an error.
func TestResultsOfTopics(t *testing.T) {
	var out bytes.Buffer
	env := &command.Env{Stdout: &out}
	created := []kadm.CreateTopicResponse{{Topic: "a", NumPartitions: 3, ReplicationFactor: 1}, {Topic: "b", Err: kerr.TopicAlreadyExists},
		{Topic: "c", Err: kerr.InvalidConfig, ErrMessage: "no such thing"}}
	err := printCreated(env, created, &createFlags{ifNotExists: true}, &command.OutputFlag{})
	if want := "NAME PARTITIONS REPLICAS RESULT\na 3 1 created\nb - - already exists\n"; clitest.Squeeze(out.String()) != want {
		t.Errorf("%s", out.String())
	}
	if err == nil || err.Error() != `topic "c": no such thing (INVALID_CONFIG)` {
		t.Errorf("%v", err)
	}
	if err := printCreated(env, created[1:2], &createFlags{}, &command.OutputFlag{}); err == nil {
		t.Error("a topic that is there already is no error")
	}
	out.Reset()
	deleted := []admin.DeletedTopic{{Name: "a"}, {Name: "b", Err: admin.TopicError("b", kerr.UnknownTopicOrPartition, "")}}
	if err := (&removeFlags{ifExists: true}).print(env, deleted, nil); err != nil || clitest.Squeeze(out.String()) != "NAME RESULT\na deleted\nb does not exist\n" {
		t.Errorf("%s %v", out.String(), err)
	}
	if err := new(removeFlags).print(env, deleted, nil); err == nil || !strings.HasPrefix(err.Error(), `topic "b" does not exist; list topics`) {
		t.Errorf("%v", err)
	}
}
