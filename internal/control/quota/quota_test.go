package quota

import (
	"math"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
)

var (
	window            = Window{Samples: 11, Size: time.Second}
	ann, app, someone = Name(new("ann")), Name(new("app")), Name(nil)
)

func with(table *metadata.Quotas, entity metadata.QuotaEntity, kind Kind, value float64) *metadata.Quotas {
	return table.With(&metadata.QuotaRecord{Entity: entity, Key: kind.Key(), Value: &value})
}

func TestPrecedenceAndSharing(t *testing.T) {
	a := NewAccounts(window, window)
	var table *metadata.Quotas
	for i, entity := range []metadata.QuotaEntity{ // from the weakest to the strongest
		{ClientID: someone}, {ClientID: app}, {User: someone}, {User: someone, ClientID: someone},
		{User: someone, ClientID: app}, {User: ann}, {User: ann, ClientID: someone}, {User: ann, ClientID: app},
	} {
		if table = with(table, entity, Produce, float64(i+1)); i == 0 {
			table = with(table, entity, Fetch, 77)
		}
		own := a.Client(table, "ann", "app")
		if own.limits[Produce].rate != float64(i+1) || own.limits[Fetch].rate != 77 || own.Has(Request) {
			t.Errorf("%+v: the limits are %+v", entity, own.limits)
		}
		shares := func(user, id string) bool { return a.Client(table, user, id).limits[Produce] == own.limits[Produce] }
		if shares("bob", "app") != (entity.User == metadata.QuotaName{}) || shares("ann", "other") != (entity.ClientID == metadata.QuotaName{}) {
			t.Errorf("%+v: shared with another user: %v, with another client id: %v", entity, shares("bob", "app"), shares("ann", "other"))
		}
	}
}

func wantDelay(t *testing.T, what string, got, want time.Duration) {
	t.Helper()
	if (got - want).Abs() > time.Microsecond {
		t.Errorf("%s: the delay is %v, want %v", what, got, want)
	}
}

func TestBurstsAndDebts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, entity := NewAccounts(window, window), metadata.QuotaEntity{User: ann}
		table := with(with(nil, entity, Produce, 1000), entity, Request, 1)
		c := a.Client(table, "ann", "app")
		wantDelay(t, "the first second is free", c.Charge(Produce, 3000), 2*time.Second)
		time.Sleep(time.Minute)
		wantDelay(t, "ten seconds are saved up", c.Charge(Produce, 14_000), 4*time.Second)
		raised := a.Client(with(table, entity, Produce, 4000), "ann", "app")
		wantDelay(t, "a raised quota pays the debt sooner", raised.Charge(Produce, 0), time.Second)
		wantDelay(t, "a huge debt", c.Charge(Produce, math.MaxInt32), delayMax)

		wantDelay(t, "one percent", c.ChargeTime(105*time.Millisecond), 500*time.Millisecond)
		wantDelay(t, "a long pause", c.ChargeTime(time.Hour), time.Second)
		time.Sleep(10 * time.Second)
		wantDelay(t, "the pause is forgotten", c.ChargeTime(0), 0)
	})
}

func TestConnectionRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, ip := NewAccounts(window, window), netip.MustParseAddr("127.0.0.1")
		admitted := 0
		for range 1000 {
			if _, ok := a.ConnectFrom(ip, 2); ok {
				admitted++
			}
			time.Sleep(10 * time.Millisecond)
		}
		if _, other := a.ConnectFrom(ip.Next(), 2); admitted != 39 || !other {
			t.Errorf("%d connections in just under 10 s, want 20 and 19; another address is admitted: %v", admitted, other)
		}
		start := time.Now()
		for range 150 {
			time.Sleep(a.Accept("", 5))
		}
		wantDelay(t, "100 connections beyond the burst", time.Since(start), 20*time.Second)
	})
}

func TestBucketsAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAccounts(window, window)
		table := with(nil, metadata.QuotaEntity{ClientID: someone}, Produce, 1)
		debtor, g := a.Client(table, "ann", "debtor"), &a.ledgers[Produce]
		debtor.Charge(Produce, 1_000_000)
		for i := range bucketsMax + 20_000 {
			a.Client(table, "ann", strconv.Itoa(i)).Charge(Produce, 1)
		}
		if len(g.buckets) != bucketsMax {
			t.Errorf("there are %d buckets", len(g.buckets))
		}
		time.Sleep(bucketExpiry + sweepEvery)
		if delay := debtor.Charge(Produce, 0); delay == 0 || len(g.buckets) != 1 {
			t.Errorf("%d buckets are left, and the debtor waits for %v", len(g.buckets), delay)
		}
	})
}

func TestValuesThatAreNotNumbers(t *testing.T) {
	for _, value := range []float64{math.NaN(), math.Inf(1), math.Inf(-1)} {
		if CheckValue(metadata.QuotaEntity{User: ann}, Request.Key(), value) == nil {
			t.Errorf("%v is accepted", value)
		}
	}
}
