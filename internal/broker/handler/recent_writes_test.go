package handler

import (
	"fmt"
	"testing"

	"github.com/moldau/moldau/internal/kafka/wire"
)

func TestRecentWritesAreBoundedAndExpire(t *testing.T) {
	const start = 1 << 40
	var r recentWrites
	for i := range writesMax + 10 {
		r.add(wire.Write{Topic: "t", ClientID: fmt.Sprint(i)}, start)
	}
	again := wire.Write{Topic: "t", ClientID: "0"}
	r.add(again, start+reportInterval.Milliseconds())
	if writes, cut := r.list(start + reportInterval.Milliseconds()); len(writes) != writesMax || !cut {
		t.Errorf("%d writes, cut %v", len(writes), cut)
	}
	if writes, cut := r.list(start + writeLifetime.Milliseconds()); len(writes) != 1 || writes[0] != again || cut {
		t.Errorf("later: %d writes, cut %v", len(writes), cut)
	}
}

func TestConnectionReportsATopicOnce(t *testing.T) {
	var r reportedTopics
	reports := 0
	for i := range 4 * reportedMax {
		if r.add(fmt.Sprint(i % (2 * reportedMax))) {
			reports++
		}
	}
	if reports != reportedMax || len(r.topics) != reportedMax {
		t.Errorf("%d reports of %d topics", reports, len(r.topics))
	}
}
