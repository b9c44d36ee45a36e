package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// commitAt commits an offset in partition 0, with a leader epoch and metadata that is not UTF-8.
func (s *site) commitAt(group, topic string, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: 0, Metadata: "time\xff"})
	wait.NoError(s.t, func() error { return s.Admin.CommitAllOffsets(s.t.Context(), group, offsets) })
}

// listedOffset returns the offset in partition 0 as tools see it, or -1.
func (s *site) listedOffset(group, topic string) (kadm.Offset, error) {
	all, err := s.Admin.FetchOffsets(s.t.Context(), group)
	if o, ok := all.Lookup(topic, 0); ok {
		return o.Offset, errors.Join(err, o.Err)
	}
	return kadm.Offset{At: -1}, err
}

func (s *site) awaitOffset(group, topic string, want int64) (got kadm.Offset) {
	s.t.Helper()
	wait.For(s.t, fmt.Sprintf("group %s is at %d in %s", group, want, topic), func() (err error) {
		if got, err = s.listedOffset(group, topic); err == nil && got.At != want {
			err = fmt.Errorf("it is at %d", got.At)
		}
		return err
	})
	return got
}

// askAsConsumer sends the request of a consumer that begins in partition 0.
func (s *site) askAsConsumer(group, topic string) (int64, error) {
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group = group
	asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, Partitions: []int32{0}}}
	req := kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{asked}, RequireStable: true}
	resp, err := req.RequestWith(s.t.Context(), s.Client)
	if err == nil {
		err = kerr.ErrorForCode(resp.Groups[0].ErrorCode)
	}
	if err != nil {
		return 0, err
	}
	p := resp.Groups[0].Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

func (s *site) mustBeginAt(group, topic string, want int64) {
	s.t.Helper()
	var got int64
	wait.NoError(s.t, func() (err error) {
		got, err = s.askAsConsumer(group, topic)
		return err
	})
	if got != want {
		s.t.Fatalf("a consumer of group %s begins at %d, want %d", group, got, want)
	}
}

func (s *site) awaitHeld(group string, expected bool, words string) {
	s.t.Helper()
	s.awaitStatus(fmt.Sprintf("group %s is held (%s)", group, words), func(status linkapi.Status) bool {
		return slices.ContainsFunc(status.Groups.Held, func(h linkapi.Held) bool {
			return h.Name == group && h.Expected == expected && strings.Contains(h.Cause, words)
		})
	})
}

// member returns a member of a group that has polled one record, and commits nothing by itself.
func (s *site) member(group, topic string, opts ...kgo.Opt) (*kgo.Client, *kgo.Record) {
	s.t.Helper()
	client := s.NewClient(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())...)
	var records []*kgo.Record
	wait.Until(s.t, "the member has a record", func() bool {
		//lint:ignore SA1012 a nil context polls without waiting
		records = client.PollRecords(nil, 1).Records()
		return len(records) > 0
	})
	return client, records[0]
}

func TestGroupOffsetsFollow(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t)
		write(t, source.Client, "orders", 0, "a", "b", "c")
		source.commitAt("billing", "orders", 2)
		source.commitAt("scratch", "orders", 2)
		source.commitAt("lost", "orders", 99)
		spec := specFor(source)
		spec.Prefix = "east."
		spec.Groups.Exclude = []string{"scr.*"}
		target.link(spec)

		if got := target.awaitOffset("billing", "east.orders", 2); got.Metadata != "time\xff" || got.LeaderEpoch != -1 {
			t.Errorf("got %+v, want the source's metadata and no leader epoch", got)
		}
		target.awaitOffset("lost", "east.orders", 3)
		target.mustBeginAt("lost", "east.orders", 3)
		target.mustBeginAt("scratch", "east.orders", -1)
		target.mustBeginAt("unknown", "east.orders", -1)
		source.commitAt("billing", "orders", 1)
		target.awaitOffset("billing", "east.orders", 1)

		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "lost does not follow", "beyond the end on the source")
		_, err = source.Admin.DeleteGroup(t.Context(), "lost")
		testclient.Must(t, err)
		target.awaitOffset("lost", "east.orders", -1)

		write(t, source.Client, "orders", 0, "d")
		source.commitAt("billing", "orders", 4)
		target.do(linkapi.Command{Op: linkapi.OpPromote})
		target.mustBeginAt("billing", "east.orders", 4)
	})
}

func TestOwnOffsetsAreNeverReplaced(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t, embedded.Nodes(3))
		write(t, source.Client, "orders", 0, "a", "b", "c")
		source.commitAt("billing", "orders", 1)
		target.link(specFor(source))
		target.awaitOffset("billing", "orders", 1)
		target.commitAt("billing", "orders", 2)
		target.awaitHeld("billing", true, "has moved")

		for node := 1; node <= 3; node++ {
			testclient.Must(t, target.Crash(node))
			testclient.Must(t, target.Restart(t.Context(), node))
		}
		source.commitAt("billing", "orders", 3)
		target.awaitHeld("billing", false, "on the source")
		target.mustBeginAt("billing", "orders", 2)

		wait.NoError(t, func() error {
			_, err := target.Admin.DeleteGroup(t.Context(), "billing")
			return err
		})
		target.awaitOffset("billing", "orders", 3)
	})
}

func TestMovedConsumerGetsItsLastOffset(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t)
				write(t, source.Client, "orders", 0, "a", "b", "c")
				target.link(specFor(source))
				before, first := source.member("billing", "orders", opts...)
				testclient.Must(t, before.CommitRecords(t.Context(), first))
				target.awaitOffset("billing", "orders", 1)
				_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
				mustSay(t, err, "still reading topic orders on the source")

				after, next := target.member("billing", "orders", opts...)
				if next.Offset != 1 {
					t.Fatalf("the member begins at %d, want 1", next.Offset)
				}
				target.awaitHeld("billing", false, "on both sides")
				before.Close()
				target.awaitHeld("billing", true, "has moved")

				// No round changes an active group, so only the request itself can fetch this.
				source.commitAt("billing", "orders", 2)
				target.mustBeginAt("billing", "orders", 2)
				after.Close()
			})
		})
	}
}

func TestConsumerWaitsForTheCopyButNotForALostSource(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1), embedded.Topic("payments", 1)), newSite(t)
		write(t, source.Client, "payments", 0, "a")
		source.commitAt("billing", "payments", 1)
		spec := specFor(source)
		target.link(spec)
		target.awaitOffset("billing", "payments", 1)

		slow := *spec
		slow.BytesPerSecond = 1
		target.do(linkapi.Command{Op: linkapi.OpSet, Spec: &slow})
		incompressible := source.NewClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
		write(t, incompressible, "orders", 0, slices.Repeat([]string{strings.Repeat("x", 400_000)}, 60)...)
		source.commitAt("billing", "orders", 60)
		wait.For(t, "the consumer is told to ask again", func() error {
			got, err := target.askAsConsumer("billing", "orders")
			if err == nil {
				t.Fatalf("the consumer begins at %d, although the copy is behind", got)
			}
			if errors.Is(err, kerr.UnstableOffsetCommit) {
				return nil
			}
			return err
		})
		if listed, err := target.listedOffset("billing", "orders"); err != nil || listed.At >= 60 {
			t.Fatalf("tools see %+v (%v), want an offset within the copy", listed, err)
		}
		target.do(linkapi.Command{Op: linkapi.OpSet, Spec: spec})
		target.mustBeginAt("billing", "orders", 60)

		testclient.Must(t, source.Crash(1))
		target.mustBeginAt("billing", "payments", 1)
	})
}

func TestOffsetsOfARecreatedTopicDoNotFollow(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1), embedded.Topic("payments", 1)), newSite(t)
		write(t, source.Client, "orders", 0, "a", "b", "c")
		write(t, source.Client, "payments", 0, "a")
		source.commitAt("billing", "orders", 3)
		target.link(specFor(source))
		target.awaitOffset("billing", "orders", 3)
		target.do(linkapi.Command{Op: linkapi.OpPause, Topics: []string{"orders"}}) // so that the topic does not stop

		_, err := source.Admin.DeleteTopic(t.Context(), "orders")
		testclient.Must(t, err)
		_, err = source.Admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
		testclient.Must(t, err)
		source.Admin = kadm.NewClient(source.NewClient()) // the first knows the old id
		source.commitAt("billing", "orders", 1)
		source.commitAt("billing", "payments", 1)
		target.awaitOffset("billing", "payments", 1)
		target.mustBeginAt("billing", "orders", 3)
	})
}

func (s *site) startQueue(name, topic string, offset int64) {
	s.t.Helper()
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
	}}
	wait.For(s.t, "the queue has a start offset", func() error {
		resp, err := req.RequestWith(s.t.Context(), s.Client)
		if err != nil || resp.ErrorCode != 0 {
			return errors.Join(err, errors.New("the request has failed"))
		}
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
}

func TestPromotionDoesNotPassOverAQueue(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("jobs", 1)), newSite(t)
		write(t, source.Client, "jobs", 0, "done", "waiting")
		source.startQueue("workers", "jobs", 1)
		target.link(specFor(source))
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "workers does not follow", "jobs-0 from offset 1")
		target.startQueue("workers", "jobs", 1)
		target.do(linkapi.Command{Op: linkapi.OpPromote})
	})
}

func TestPromotionKnowsThatGroupsMayBeHidden(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSecuredSite(t, embedded.Topic("orders", 1), embedded.Allow("link", "topic:orders", "Read", "DescribeConfigs"))
		target := newSite(t)
		spec := specFor(source)
		spec.ACLs = linkapi.Filter{}
		target.do(linkapi.Command{Op: linkapi.OpCreate, Spec: spec, Credentials: source.loginAs("link")})
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "may not describe", "Describe right for its cluster")
	})
}

func TestPromotionDoesNotLeaveAnApplicationsStateBehind(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source := newSite(t, embedded.Topic("words", 1), embedded.Topic("word-count-by-word-changelog", 1))
		target := newSite(t)
		write(t, source.Client, "words", 0, "one")
		source.commitAt("word", "words", 1)
		source.commitAt("word-count", "words", 1)
		spec := specFor(source)
		spec.Topics = linkapi.Filter{Include: []string{"words"}}
		checked := target.do(linkapi.Command{Op: linkapi.OpCheck, Spec: spec}).Checked
		mustSay(t, checked.Findings, "Group word-count:", "without the state in word-count-by-word-changelog")
		target.link(spec)
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "promoted: word-count does not follow", "without the state in word-count-by-word-changelog")
		target.do(linkapi.Command{Op: linkapi.OpSet, Spec: specFor(source)})
		target.do(linkapi.Command{Op: linkapi.OpPromote})
	})
}
