package handler

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quota"
)

// withQuota runs f in virtual time, with a topic t and a quota for the client id "limited".
func withQuota(t *testing.T, kind quota.Kind, rate float64, f func(b *broker, limited, free *client)) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.create("t", 2)
		b.apply(&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.SecurityVersion})
		b.apply(&metadata.QuotaRecord{Entity: metadata.QuotaEntity{ClientID: quota.Name(new("limited"))}, Key: kind.Key(), Value: &rate})
		limited, free := b.dial(), b.dial()
		defer limited.close()
		defer free.close()
		limited.id = "limited"
		f(b, limited, free)
	})
}

const (
	testByteRate = 100_000
	testRun      = 15 * time.Second
)

func kilobytes(n int) string { return strings.Repeat("x", n*1000) }

func wantRate(t *testing.T, bytes int64, took time.Duration) {
	t.Helper()
	if ratio := float64(bytes) / took.Seconds() / testByteRate; ratio < 0.85 || ratio > 1.15 {
		t.Errorf("%d bytes in %v are %.2f of the quota", bytes, took, ratio)
	}
}

// The clients ignore throttle times, so only muting holds them back.
func TestProducersShareTheirQuota(t *testing.T) {
	for _, acks := range []int16{-1, 0} {
		withQuota(t, quota.Produce, testByteRate, func(b *broker, _, _ *client) {
			var sent atomic.Int64
			var producers sync.WaitGroup
			start := time.Now()
			for range 3 {
				producers.Go(func() {
					c := b.dial()
					defer c.close()
					c.id = "limited"
					for time.Since(start) < testRun && sent.Load() < 100*testByteRate {
						req := produceRequest(9, acks, "t", values(kilobytes(10)))
						if c.send(req); acks != 0 {
							wantCode(t, "produce", only(t, answer[*kmsg.ProduceResponse](c, req)).ErrorCode, nil)
						}
						sent.Add(int64(c.sentBytes))
					}
				})
			}
			producers.Wait()
			wantRate(t, sent.Load(), time.Since(start))
		})
	}
}

func TestConsumerStaysWithinItsQuota(t *testing.T) {
	for _, version := range []int16{4, fetchByName} {
		withQuota(t, quota.Fetch, testByteRate, func(_ *broker, limited, free *client) {
			const batches = 150
			for range batches {
				free.produce("t", values(kilobytes(10)))
			}
			size := len(values(kilobytes(10)))
			start, read := time.Now(), 0
			for read < batches*size {
				req := fetchRequest("t", int64(read/size), 0)
				req.Version = version
				if resp := limited.fetch(req); resp.ThrottleMillis == 0 {
					read += len(firstPartition(t, resp).RecordBatches)
				} else if len(resp.Topics) > 0 {
					t.Fatalf("a throttled fetch has partitions")
				}
			}
			wantRate(t, int64(read), time.Since(start))
		})
	}
}

func TestThrottledFetchKeepsItsSession(t *testing.T) {
	withQuota(t, quota.Fetch, 1000, func(b *broker, limited, free *client) {
		free.produce("t", values(kilobytes(5)))
		id := limited.session(0, 1) // reads the batch, and is in debt for it
		other := b.dial()
		defer other.close()
		other.id = limited.id
		if resp := other.fetch(opening(fetchRequest("t", 0, 0))); resp.ThrottleMillis == 0 || resp.SessionID != noSession || b.cached() != 1 {
			t.Errorf("a throttled full fetch: %+v, and %d sessions", resp, b.cached())
		}
		free.putTo("t", 1)
		resp := limited.fetch(naming(incremental(id, 1), "t", 0, 1))
		if resp.ThrottleMillis == 0 || resp.ErrorCode != 0 || resp.SessionID != id || len(resp.Topics) > 0 {
			t.Fatalf("a throttled incremental fetch: %+v", resp)
		}
		resp = limited.fetch(incremental(id, 2))
		if p := firstPartition(t, resp); len(resp.Topics[0].Partitions) != 1 || p.Partition != 1 || len(p.RecordBatches) == 0 {
			t.Errorf("want only the news of partition 1: %+v", resp)
		}
	})
}

func TestMutedConnection(t *testing.T) {
	withQuota(t, quota.Produce, 1000, func(b *broker, limited, free *client) {
		start := time.Now()
		big, small := produceRequest(9, 1, "t", values(kilobytes(300))), produceRequest(9, 1, "t", values(kilobytes(200)))
		formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(limited.id))
		pipelined := append(formatter.AppendRequest(nil, big, 0), formatter.AppendRequest(nil, small, 1)...)
		go limited.conn.Write(pipelined) // the broker reads a part of the second request ahead
		throttle := time.Duration(answer[*kmsg.ProduceResponse](limited, big).ThrottleMillis) * time.Millisecond
		if resp := ask[*kmsg.ProduceResponse](free, small); resp.ThrottleMillis != 0 || time.Since(start) > time.Second || throttle < 299*time.Second {
			t.Fatalf("throttled for %v, the neighbour for %d ms, after %v", throttle, resp.ThrottleMillis, time.Since(start))
		}
		free.close()
		synctest.Wait()
		if used := b.srv.Stats().MemoryBytes; used != 0 {
			t.Errorf("a muted connection holds %d bytes", used)
		}
		wantCode(t, "after the delay", only(t, answer[*kmsg.ProduceResponse](limited, small)).ErrorCode, nil)
		if waited := time.Since(start); (waited - throttle).Abs() > time.Second {
			t.Errorf("muted for %v, but the throttle time was %v", waited, throttle)
		}
		// The connection is muted for 200 s again, and stop fails if the server needs 20 s.
	})
}

func TestRequestTime(t *testing.T) {
	withQuota(t, quota.Request, 1, func(b *broker, limited, free *client) {
		limited.fetch(waiting(fetchRequest("t", 0, 0), time.Minute))
		if resp := ask[*kmsg.MetadataResponse](limited, &kmsg.MetadataRequest{Version: 9}); resp.ThrottleMillis != 0 {
			t.Fatalf("throttled for %d ms after only waiting", resp.ThrottleMillis)
		}
		image := b.handlers.Image
		b.handlers.Image = func() *metadata.Image { time.Sleep(time.Second); return image() } // work
		resp := ask[*kmsg.MetadataResponse](limited, &kmsg.MetadataRequest{Version: 9})
		b.handlers.Image = image
		if resp.ThrottleMillis != 1000 {
			t.Fatalf("throttled for %d ms after a second of work, want one sample", resp.ThrottleMillis)
		}
		start := time.Now()
		if resp := ask[*kmsg.ApiVersionsResponse](limited, &kmsg.ApiVersionsRequest{Version: 2}); resp.ThrottleMillis == 0 || time.Since(start) != time.Second {
			t.Errorf("ApiVersions took %v and is throttled for %d ms", time.Since(start), resp.ThrottleMillis)
		}
		if resp := ask[*kmsg.MetadataResponse](free, &kmsg.MetadataRequest{Version: 9}); resp.ThrottleMillis != 0 {
			t.Errorf("the neighbour is throttled for %d ms", resp.ThrottleMillis)
		}
	})
}
