package main

import (
	"maps"
	"testing"
	"time"

	"github.com/moldau/moldau/streams/streamstest"
)

func TestStatuses(t *testing.T) {
	d := streamstest.New(t, match, streamstest.Partitions(3))
	start := d.Now()
	for _, id := range []string{"a", "b", "c", "d"} {
		streamstest.Input(d, orders).Send(id, order{Cents: 500, At: start})
	}
	paid := streamstest.Input(d, payments)
	paid.Send("1", payment{Order: "a", Cents: 500, At: start.Add(time.Minute)})
	paid.Send("2", payment{Order: "b", Cents: 300, At: start.Add(15 * time.Minute)})
	paid.Send("3", payment{Order: "c", Cents: 500, At: start.Add(16 * time.Minute)})
	d.Advance(48 * time.Hour)

	want := map[string]string{"a": "paid", "b": "paid 300 of 500 cents", "c": "unpaid", "d": "unpaid"}
	if got := streamstest.Latest(streamstest.Output(d, statuses)); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
