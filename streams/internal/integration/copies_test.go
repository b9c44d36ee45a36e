package integration

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

func (i *instance) counts() *streams.TableQuery[string, int64] {
	i.env.Helper()
	q, err := streams.QueryTable[string, int64](i.State(), "counts")
	i.env.Must(err)
	return q
}

func sumOf(scan *streams.Scan[string, int64]) (sum int64, err error) {
	for row, err := range scan.Rows() {
		if err != nil {
			return 0, err
		}
		sum += row.Value
	}
	return sum, nil
}

func TestStandbysAreReadOnlyByChoice(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		a := e.start(count(), streams.Standbys(1), streams.Advertise("a:1"))
		b := e.start(count(), streams.Standbys(1), streams.Advertise("b:1"))
		a.awaitTasks(1, 1)
		b.awaitTasks(1, 1)
		e.produceKeys(keys)

		var whole *streams.Scan[string, int64]
		wait.NoError(e, func() (err error) {
			if whole, err = a.counts().AllowLag(0).Prefix("key"); err != nil {
				return err
			}
			sum, err := sumOf(whole)
			return expect(sum == keys && len(whole.Remote) == 0, "with its standby, the scan is %+v and sums to %d, %v", whole, sum, err)
		})
		own, err := a.counts().Prefix("key")
		e.Must(err)
		if len(own.Local) != 1 || !own.Local[0].Active || !slices.Equal(own.Local[0].Standbys, []string{"b:1"}) {
			t.Errorf("the local partitions are %+v, want an active one with a standby at b:1", own.Local)
		}
		if len(own.Remote) != 1 || own.Remote[0].Owner != "b:1" || own.Remote[0].Active || own.Remote[0].Lag < 0 {
			t.Errorf("the remote partitions are %+v, want one at b:1 with a copy here", own.Remote)
		}
		for k := range keys {
			key := fmt.Sprint("key", k)
			location, err := a.counts().Locate(key)
			e.Must(err)
			if _, _, err := a.counts().Get(key); errors.Is(err, streams.ErrNotLocal) == location.Active {
				t.Errorf("%s is at %+v, and Get returned %v", key, location, err)
			}
			if n, _, err := a.counts().AllowLag(streams.AnyLag).Get(key); n != 1 {
				t.Errorf("with any lag, %s has the count %d, %v, want 1", key, n, err)
			}
		}

		a.stop()
		if _, err := sumOf(whole); !errors.Is(err, streams.ErrUnavailable) {
			t.Errorf("a scan of a stopped instance returned %v, want ErrUnavailable", err)
		}
	})
}

func TestStandbyWithUnknownLagNeedsAnyLag(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		opts := []streams.Option{streams.Standbys(1), streams.SessionTimeout(10 * patience)}
		a, b := e.start(count(), opts...), e.start(count(), opts...)
		a.awaitTasks(1, 1)
		b.awaitTasks(1, 1)
		a.network.cut()
		wait.NoError(e, func() error {
			scan, err := a.counts().AllowLag(1000).Prefix("")
			return expect(err == nil && len(scan.Remote) == 1 && scan.Remote[0].Lag == -1, "with a limit, the scan is %+v, %v", scan, err)
		})
		if scan, err := a.counts().AllowLag(streams.AnyLag).Prefix(""); err != nil || len(scan.Local) != 2 {
			t.Errorf("with any lag, the scan is %+v, %v, want both partitions", scan, err)
		}
	})
}

func TestSlowScanDoesNotHoldUpCommits(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 2)
		e.produceKeys(keys)
		a := e.start(count())
		counts := e.output("out")
		counts.awaitCounts(keys, 1)
		a.awaitTasks(2, 0)
		scan, err := a.counts().Prefix("")
		e.Must(err)
		rows := 0
		for _, err := range scan.Rows() {
			e.Must(err)
			if rows++; rows > 2 {
				continue
			}
			// The second round's output follows the first round's commit.
			e.produceKeys(keys)
			counts.awaitCounts(keys, rows+1)
		}
		if rows != keys {
			t.Errorf("the scan has %d rows, want %d", rows, keys)
		}
	})
}
