package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// verify returns the result for the link's only topic.
func (s *site) verify() linkapi.VerifiedTopic {
	s.t.Helper()
	return s.do(linkapi.Command{Op: linkapi.OpVerify}).Verified.Topics[0]
}

func (s *site) mustVerify() linkapi.VerifiedTopic {
	s.t.Helper()
	verified := s.verify()
	if len(verified.Differences) > 0 {
		s.t.Fatalf("the sides differ: %q", verified.Differences)
	}
	return verified
}

func TestVerifyReportsWhatDiffers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 2, "segment.ms=7000000")), newSite(t)
		write(t, source.NewClient(kgo.ProducerBatchCompression(kgo.ZstdCompression())), "orders", 0, "a", "b", "c")
		open := source.begin("open")
		write(t, open, "orders", 1, "open")
		target.link(specFor(source))
		awaitSame(source, target, "orders")
		if verified := target.mustVerify(); verified.Records != 4 || verified.Bytes == 0 || verified.Behind != 0 {
			t.Fatalf("got %+v", verified)
		}

		target.do(linkapi.Command{Op: linkapi.OpPause})
		end(t, open, kgo.TryCommit)
		write(t, source.Client, "orders", 0, "d")
		if verified := target.mustVerify(); verified.Behind == 0 {
			t.Fatalf("got %+v", verified)
		}
		testclient.Must(t, source.trim("orders", 0, 1))
		target.setConfig("orders", "segment.ms", new("8000000"))
		_, err := source.Admin.UpdatePartitions(t.Context(), 3, "orders")
		testclient.Must(t, err)
		mustSay(t, target.verify().Differences, "partition 0 starts at offset 0 here, and at 1 on the source",
			`segment.ms is "8000000" here, and should be "7000000"`, "3 partitions on the source, and 2 were copied")

		target.do(linkapi.Command{Op: linkapi.OpFailover})
		mustSay(t, target.verify().Differences, "partition 1 has a transaction at offset 0 that is aborted here, and committed on the source")

		_, err = source.Admin.DeleteTopic(t.Context(), "orders")
		testclient.Must(t, err)
		mustSay(t, target.verify().Differences, "cannot be compared")
		_, err = source.Admin.CreateTopic(t.Context(), 2, 1, nil, "orders")
		testclient.Must(t, err)
		mustSay(t, target.verify().Differences, "deleted and created again")
		testclient.Must(t, source.Crash(1))
		_, err = target.try(linkapi.Command{Op: linkapi.OpVerify})
		mustSay(t, err, "nothing is verified")
	})
}

// churn writes transactions with a few keys, some of them tombstones, and aborts a third, until ctx ends.
func churn(ctx context.Context, t *testing.T, client *kgo.Client) {
	for n := 0; ctx.Err() == nil; n++ {
		err := client.BeginTransaction()
		for range 5 {
			r := &kgo.Record{Topic: table, Key: fmt.Append(nil, rand.N(40))}
			if rand.N(5) > 0 {
				r.Value = fmt.Append(nil, n)
			}
			client.Produce(t.Context(), r, nil)
		}
		if err = errors.Join(err, client.Flush(t.Context()), client.EndTransaction(t.Context(), n%3 > 0)); err != nil {
			t.Error(err)
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func TestVerifyRaisesNoFalseAlarmWhileBothSidesCompact(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newCompactingSite(t, aDay), newSite(t, eagerCleaner)
		ctx, stop := context.WithCancel(t.Context())
		var producers sync.WaitGroup
		defer producers.Wait()
		defer stop()
		for _, id := range []string{"one", "other"} {
			client := source.NewClient(kgo.TransactionalID(id), kgo.ProducerBatchCompression(kgo.Lz4Compression()))
			producers.Go(func() { churn(ctx, t, client) })
		}
		target.link(specFor(source))
		for compacted := 0; compacted < 30; {
			if target.mustVerify().Compacted > 0 {
				compacted++
			}
			time.Sleep(25 * time.Millisecond)
		}
		stop()
		producers.Wait()
		target.do(linkapi.Command{Op: linkapi.OpPromote})
		target.mustVerify()
	})
}
