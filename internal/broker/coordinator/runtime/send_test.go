package runtime

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// announce is a request of kv that writes a record and sends a message.
type announce struct{}

func TestSendsWaitForTheCommit(t *testing.T) {
	for _, resigns := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, 1, partition.DurabilityFsync)
			sent := make(chan any, 1)
			f.cfg.Send = func(_ context.Context, _ ids.LeaderEpoch, message any) any {
				sent <- message
				return note{"delivered"}
			}
			f.elect(0, 1)
			release := f.stall()
			f.send(0, announce{})
			synctest.Wait()
			if len(sent) > 0 {
				t.Error("a message left before its record was committed")
			}
			if resigns {
				f.Resigned(0)
			}
			release()
			synctest.Wait()
			if delivered := f.shard(0).values["delivered"] != ""; delivered == resigns || (len(sent) == 1) == resigns {
				t.Errorf("resigned %v: %d messages sent, result delivered %v", resigns, len(sent), delivered)
			}
		})
	}
}

func TestDamageKeepsAPartitionUnloadedWithoutDataLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityOS)
		f.cfg.DataLoss = ""
		f.prepare = func(k *kv) { k.onReplay = func() error { return record.ErrCorrupt } }
		appendTo(t, f.partitions[0], build(record.None, 1, "a", "1"))
		f.partitions[0].SetState(alone(1))
		f.Elected(0, 1)
		synctest.Wait()
		wantError(t, f.send(0, get{"a"}), kerr.CoordinatorLoadInProgress)
		if logged := f.logged.String(); !strings.Contains(logged, "stays unloaded") || !strings.Contains(logged, "offset 0") {
			t.Errorf("logged %s", logged)
		}
	})
}

func TestGuardOfAnEarlierEpochFailsOnlyItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, partition.DurabilityOS)
		guard, _ := f.partitions[0].Log().GuardTxn(7, 0)
		f.elect(0, 1)
		synctest.Wait()
		wantError(t, f.send(0, &Txn{ProducerID: 7, Guard: guard}), kerr.CoordinatorNotAvailable)
		f.want(t, put{"a", "1"}, "ok")
	})
}
