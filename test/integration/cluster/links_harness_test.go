package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/wait"
)

const (
	linkName = "move"
	// patienceMs is what commands may wait on a busy machine.
	patienceMs = 120_000
)

// site is one cluster, whose clients choose the partition of each record. With VERBOSE set, its nodes
// log to the test.
type site struct {
	*testcluster.Cluster
	t *testing.T
}

func newSite(t *testing.T, opts ...embedded.Option) *site {
	t.Helper()
	if os.Getenv("VERBOSE") != "" {
		opts = append(opts, embedded.Logger(slog.New(slog.NewTextHandler(t.Output(), nil))))
	}
	s := &site{Cluster: testcluster.Start(t, opts...), t: t}
	return s.as()
}

// as returns the site with new clients, which have these options.
func (s *site) as(opts ...kgo.Opt) *site {
	s.t.Helper()
	manual := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
	return &site{Cluster: s.As("", append(manual, opts...)...), t: s.t}
}

func mustSay(t *testing.T, text any, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(fmt.Sprint(text), word) {
			t.Fatalf("%q does not say %q", fmt.Sprint(text), word)
		}
	}
}

// specFor returns the definition of a link that copies everything but schemas from a site.
func specFor(source *site) *linkapi.Spec {
	all := linkapi.All()
	return &linkapi.Spec{Source: source.Addrs(), Topics: all, Configs: all, Groups: all, ACLs: all, Connections: 2}
}

// try sends a command for linkName, unless it names another link.
func (s *site) try(cmd linkapi.Command) (linkapi.Outcome, error) {
	if cmd.Name == "" {
		cmd.Name = linkName
	}
	if cmd.TimeoutMs == 0 {
		cmd.TimeoutMs = patienceMs
	}
	return admin.SendLinkCommand(s.t.Context(), s.Client, cmd)
}

func (s *site) do(cmd linkapi.Command) linkapi.Outcome {
	s.t.Helper()
	outcome, err := s.try(cmd)
	testclient.Must(s.t, err)
	return outcome
}

func (s *site) link(spec *linkapi.Spec) linkapi.Status {
	s.t.Helper()
	return s.do(linkapi.Command{Op: linkapi.OpCreate, Spec: spec}).Links[0]
}

// awaitStatus returns the first status that check accepts.
func (s *site) awaitStatus(what string, check func(linkapi.Status) bool) (status linkapi.Status) {
	s.t.Helper()
	wait.For(s.t, what, func() error {
		outcome, err := s.try(linkapi.Command{Op: linkapi.OpStatus, Partitions: true})
		if err != nil {
			return err
		}
		if status = outcome.Links[0]; !check(status) {
			return fmt.Errorf("the status is %+v", status)
		}
		return nil
	})
	return status
}

func (s *site) awaitState(topic string, state linkapi.TopicState) (found linkapi.TopicStatus) {
	s.t.Helper()
	s.awaitStatus(fmt.Sprintf("topic %s is %s", topic, state), func(status linkapi.Status) bool {
		i := slices.IndexFunc(status.Topics, func(t linkapi.TopicStatus) bool { return t.Name == topic && t.State == state })
		if i >= 0 {
			found = status.Topics[i]
		}
		return i >= 0
	})
	return found
}

// write writes each value, which is also its key, in a batch of its own.
func write(t *testing.T, client *kgo.Client, topic string, partition int32, values ...string) {
	t.Helper()
	for _, v := range values {
		testclient.Must(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: partition, Key: []byte(v), Value: []byte(v)}).FirstErr())
	}
}

// begin returns a producer with an open transaction.
func (s *site) begin(id string) *kgo.Client {
	s.t.Helper()
	client := s.NewClient(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	testclient.Must(s.t, client.BeginTransaction())
	return client
}

func end(t *testing.T, client *kgo.Client, commit kgo.TransactionEndTry) {
	t.Helper()
	testclient.Must(t, client.EndTransaction(t.Context(), commit))
}

// bounds returns the start and end offset of every partition, for one isolation level.
func (s *site) bounds(topic string, committed bool) (starts, ends []int64, err error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
	defer cancel()
	first, err := s.Admin.ListStartOffsets(ctx, topic)
	if err == nil {
		err = first.Error()
	}
	if err != nil {
		return nil, nil, err
	}
	list := s.Admin.ListEndOffsets
	if committed {
		list = s.Admin.ListCommittedOffsets
	}
	last, err := list(ctx, topic)
	if err == nil {
		err = last.Error()
	}
	for i := range int32(len(last[topic])) {
		starts = append(starts, first[topic][i].Offset)
		ends = append(ends, last[topic][i].Offset)
	}
	return starts, ends, err
}

// records returns what a consumer reads from each partition.
func (s *site) records(topic string, committed bool) (all []*kgo.Record, err error) {
	starts, ends, err := s.bounds(topic, committed)
	for i := 0; i < len(ends) && err == nil; i++ {
		reader := kclient.Reader{Client: s.Client, Topic: topic, Partition: int32(i), Committed: committed, Timeout: 10 * time.Second}
		err = reader.Read(s.t.Context(), starts[i], ends[i], func(r *kgo.Record) error {
			all = append(all, r)
			return nil
		})
	}
	return all, err
}

// values returns each committed record as PARTITION@OFFSET=VALUE.
func (s *site) values(topic string) (all []string) {
	s.t.Helper()
	var records []*kgo.Record
	wait.NoError(s.t, func() (err error) {
		records, err = s.records(topic, true)
		return err
	})
	for _, r := range records {
		all = append(all, fmt.Sprintf("%d@%d=%s", r.Partition, r.Offset, r.Value))
	}
	return all
}

func (s *site) mustHave(topic string, want ...string) {
	s.t.Helper()
	wait.For(s.t, "the records of "+topic, func() error {
		if got := s.values(topic); !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// view is all that consumers can tell about a topic.
func (s *site) view(topic string) (string, error) {
	starts, ends, err := s.bounds(topic, false)
	text := fmt.Sprintln(starts, ends)
	for _, committed := range []bool{true, false} {
		var records []*kgo.Record
		if err == nil {
			records, err = s.records(topic, committed)
		}
		for _, r := range records {
			text += fmt.Sprintf("%t %d@%d %d %q=%q %v\n", committed, r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers)
		}
	}
	return text, err
}

// awaitSame waits until a topic has the same offsets and records on both sides, under both isolation levels.
func awaitSame(source, target *site, topic string) {
	source.t.Helper()
	wait.For(source.t, "both sides of "+topic+" are equal", func() error {
		want, err := source.view(topic)
		if err != nil {
			return err
		}
		got, err := target.view(topic)
		if err == nil && got != want {
			err = fmt.Errorf("the source has\n%.2000s\nand the target\n%.2000s", want, got)
		}
		return err
	})
}
