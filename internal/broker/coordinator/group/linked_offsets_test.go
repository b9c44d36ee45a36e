package group

import (
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func newLinkRig(t *testing.T) *gapRig {
	r := &gapRig{t: t, now: testStart, partitions: 1}
	r.relink(metadata.LinkCopying, 1)
	return r
}

// relink loads the shard again, with t as a linked topic that has just entered a state.
func (r *gapRig) relink(state metadata.LinkState, turn int64) {
	r.link = &metadata.LinkedTopic{Link: "move", Version: 1, State: state, Turn: turn, SinceMs: r.now.UnixMilli()}
	r.load(topicOne)
}

func (r *gapRig) update(u linkapi.GroupUpdate) linkapi.GroupState {
	effects := r.shard.Handle(1, &LinkUpdate{Group: "g", GroupUpdate: u}, r.now)
	r.write(effects.Records)
	return effects.Replies[0].Response.(linkapi.GroupState)
}

func (r *gapRig) follow(turn int64, was, offset ids.Offset) linkapi.GroupState {
	change := linkapi.OffsetChange{Place: linkapi.Place{Topic: topicOne}, Turn: turn, Was: was, Offset: offset, Last: true}
	return r.update(linkapi.GroupUpdate{Changes: []linkapi.OffsetChange{change}})
}

func (r *gapRig) expectOffset(what string, want int64) {
	r.t.Helper()
	if got := fetchedOffset(0, r.shard.offsets.get("g", "t", 0)).Offset; got != want {
		r.t.Errorf("%s: the offset is %d, want %d", what, got, want)
	}
}

func TestLinkNeverReplacesAnOwnOffset(t *testing.T) {
	for name, version := range map[string]int16{"with tagged fields": 9, "with a retention time": commitRetentionLast} {
		r := newLinkRig(t)
		r.follow(1, ids.NoOffset, 5)
		m := r.request(5)
		m.Version = version
		m.RetentionTimeMillis = 1 << 40
		_, records := r.shard.commitUnless(nil, m, r.now)
		r.write(records)
		r.relink(metadata.LinkCopying, 1)
		r.follow(1, 5, 9)
		r.follow(1, 5, ids.NoOffset)
		r.expectOffset(name, 5)
	}
}

func TestLinkLeavesAnOffsetThatATransactionCommits(t *testing.T) {
	r := newLinkRig(t)
	_, records := r.shard.commitUnless(nil, r.request(5), r.now)
	if err := r.shard.ReplayPending(7, records[0].Key, records[0].Value); err != nil {
		t.Fatal(err)
	}
	r.follow(1, 5, 9)
	r.follow(1, ids.NoOffset, 9)
	r.shard.ReplayMarker(7, true)
	r.expectOffset("after the commit", 5)
}

func TestLateChangesOfALinkAreRefused(t *testing.T) {
	r := newLinkRig(t)
	r.follow(1, ids.NoOffset, 9)
	if r.follow(1, ids.NoOffset, 9); len(r.written) != 1 {
		t.Errorf("%d records were written for one offset", len(r.written))
	}
	if !r.follow(1, ids.NoOffset, 5).Again {
		t.Error("the link is not told that its reading was overtaken")
	}
	r.expectOffset("after an overtaken reading", 9)
	r.relink(metadata.LinkPromoted, 1)
	r.follow(1, 9, 12)
	r.expectOffset("after the promotion", 9)
	r.relink(metadata.LinkCopying, 3)
	r.follow(1, 9, 12)
	r.expectOffset("in a later turn", 9)
}

func TestOwnOffsetsYieldAfterAReversal(t *testing.T) {
	r := newLinkRig(t)
	r.commit(9)
	cut := linkapi.GroupUpdate{Cuts: []linkapi.Cut{{Topic: topicOne, Offsets: []ids.Offset{6}}}}
	r.update(cut)
	r.expectOffset("before the reversal", 9)
	r.relink(metadata.LinkReversing, 3)
	r.update(cut)
	r.expectOffset("after the cut", 6)
	r.relink(metadata.LinkCopying, 3)
	r.follow(3, 6, 4)
	r.expectOffset("after the reversal", 4)
}

func TestFollowedOffsetsAgeAndHaveGapsOnlyAfterTheLink(t *testing.T) {
	r := newLinkRig(t)
	r.follow(1, ids.NoOffset, 1)
	r.check(5, 13)
	r.expect("while the topic is linked")
	r.now = r.now.Add(2 * testRetention)
	if expired := expireAt(r.shard, r.now); len(expired) > 0 {
		t.Errorf("%q expire while the topic is linked", expired)
	}

	r.relink(metadata.LinkPromoted, 1)
	if expired := expireAt(r.shard, r.now.Add(testRetention/2)); len(expired) > 0 {
		t.Errorf("%q expire soon after the promotion", expired)
	}
	r.check(5, 13)
	r.expect("after the promotion", deletedGap(1, 5))
	if expired := expireAt(r.shard, r.now.Add(testRetention)); !slices.Contains(expired, "t-0") {
		t.Errorf("only %q expire long after the promotion", expired)
	}
}
