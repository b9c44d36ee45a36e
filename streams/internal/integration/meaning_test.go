package integration

import (
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestChangesOfMeaning(t *testing.T) {
	t.Parallel()
	type (
		define = func(*streams.Builder)
		stream = streams.Stream[string, string]
		rows   = streams.Table[string, string]
	)
	inner := func(_, left, right string) string { return left + right }
	outer := func(_, left string, _ *string) string { return left }
	reference := func(key, _ string) (string, bool) { return key, true }
	first := func(total, _ string) string { return total }
	window := streams.Within(time.Hour)
	ofStreams := func(step func(a, b stream)) define {
		return func(b *streams.Builder) { step(streams.From(b, in), streams.From(b, prices)) }
	}
	ofTables := func(step func(a, b rows)) define {
		return ofStreams(func(a, b stream) { step(a.ToTable("a"), b.ToTable("b", streams.Versioned(time.Hour))) })
	}
	group := func(table rows) {
		streams.GroupBy(table, func(key, value string) (string, string) { return value, key }).Count("groups")
	}
	windows := func(w streams.Windows) define {
		return ofStreams(func(a, _ stream) { streams.WindowBy(a, w).Count("windows") })
	}
	withGrace := func(join func(stream, rows)) define {
		return ofStreams(func(a, b stream) { join(a, b.ToTable("b", streams.Versioned(time.Hour))) })
	}
	var (
		nothing    = ofStreams(func(a, _ stream) { a.To(out) })
		joined     = ofStreams(func(a, b stream) { streams.Join(a, b, "j", window, inner) })
		leftJoined = ofStreams(func(a, b stream) { streams.LeftJoin(a, b, "j", window, outer) })
		grouped    = ofTables(func(a, _ rows) { group(a) })
		filtered   = ofTables(func(a, _ rows) { group(a.Filter(func(_, _ string) bool { return true })) })
		suppressed = ofTables(func(a, _ rows) { group(a.Suppress("held", time.Hour)) })
		onClose    = windows(streams.Tumbling(time.Hour).EmitOnClose())
	)
	for name, tt := range map[string]struct {
		before, after define
		refusal       string // the kind of its ID, or "" if the change is right
	}{
		"sides swapped": {joined, ofStreams(func(a, b stream) { streams.Join(b, a, "j", window, inner) }), "swapped-sides"},
		"inner to left": {joined, leftJoined, "changed-join"},
		"foreign key swapped": {
			ofTables(func(a, b rows) { streams.JoinForeignKey(a, b, "j", reference, inner) }),
			ofTables(func(a, b rows) { streams.JoinForeignKey(b, a, "j", reference, inner) }), "changed-tables"},
		"inner to left, without results": {
			ofTables(func(a, b rows) { streams.JoinTables(a, b, "j", inner) }),
			ofTables(func(a, b rows) { streams.LeftJoinTables(a, b, "j", outer) }), "changed-join"},
		"filter added":   {grouped, filtered, "changed-tables"},
		"filter removed": {filtered, grouped, "changed-tables"},
		"aggregate renamed": {
			ofStreams(func(a, _ stream) { group(a.Reduce("old", first)) }),
			ofStreams(func(a, _ stream) { group(a.Reduce("new", first)) }), "changed-tables"},
		"Suppress added":         {grouped, suppressed, ""},
		"Suppress removed":       {suppressed, grouped, "waiting-records"},
		"empty Suppress removed": {ofTables(func(a, _ rows) { group(a.Suppress("held", 0)) }), grouped, ""},
		"grace removed": {
			withGrace(func(a stream, b rows) { streams.JoinTableWithGrace(a, b, "j", time.Hour, inner) }),
			withGrace(func(a stream, b rows) { streams.JoinTable(a, b, "j", inner) }), "waiting-records"},
		"left join removed":    {leftJoined, nothing, "waiting-records"},
		"inner join removed":   {joined, nothing, ""},
		"open windows removed": {onClose, nothing, "waiting-records"},
		"EmitOnClose removed":  {onClose, windows(streams.Tumbling(time.Hour)), "unemitted-windows"},
		"shorter TTL":          {count(streams.TTL(time.Hour)), count(streams.TTL(time.Minute)), "shorter-ttl"},
		"longer TTL":           {count(streams.TTL(time.Minute)), count(streams.TTL(time.Hour)), ""},
	} {
		t.Run(name, func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				e := newEnv(t, 1, embedded.Topic("prices", 1))
				e.Produce(record("in", "k", "a"), record("prices", "other", "b"))
				e.start(tt.before).finish()
				if got := e.compare(tt.before); !strings.Contains(got.String(), "as deployed") {
					t.Errorf("without a change, the comparison is\n%v", got)
				}
				if got := e.compare(tt.after); got.OK() != (tt.refusal == "") {
					t.Fatalf("the comparison is\n%v\nwant the refusal %q", got, tt.refusal)
				}
				if tt.refusal == "" {
					return
				}
				accept := e.start(tt.after).refusal(`Accept("` + tt.refusal + ":")
				e.Produce(record("in", "k", "c"))
				e.start(tt.after, accept).finish()
				if got := e.compare(tt.after); !got.OK() {
					t.Errorf("after the change was accepted, the comparison is\n%v", got)
				}
			})
		})
	}
}

func TestUnreadRepartitionRecordsOutliveADeployment(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		through := func(name string) func(*streams.Builder) {
			return func(b *streams.Builder) { streams.From(b, in).Repartition(name, 1).To(out) }
		}
		e.start(through("spread")).finish()
		e.Produce(record("app-spread-repartition", "k", "unread"))
		e.start(through("renamed")).awaitError(`no longer reads repartition topic "app-spread-repartition"`)
		e.start(func(b *streams.Builder) {
			s := streams.From(b, in).Repartition("spread", 1)
			s.To(out)
			s.Count("counts")
		}).finish()
		e.wantOutput("unread")
	})
}
