package admin

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	samplerStep = 10 * time.Second
	// samplerGapMax is the longest time between two samples that gives a rate. A longer one is a gap.
	samplerGapMax = 3 * samplerStep
	// samplerTracksMax bounds the histories of all callers, each of some 40 KB at most.
	samplerTracksMax = 256
)

// A HistorySampler makes histories from offsets, for brokers that keep none. It samples only when it
// is asked, and forgets a history that nobody has asked for in an hour. The zero value is ready, and
// it is safe for concurrent use.
type HistorySampler struct {
	mu     sync.Mutex
	tracks map[trackKey]*track
}

// trackKey has the caller, because what a sample counts depends on the caller's rights.
type trackKey struct {
	caller string
	query  wire.HistoryQuery
}

// A track is one history.
type track struct {
	asked  time.Time   // guarded by HistorySampler.mu
	forget *time.Timer // likewise

	turn   chan struct{} // holds a value while a request uses the fields below
	last   reading
	points []wire.HistoryPoint
}

// A reading is the part of a Sample that a history needs. A number that is unknown is NaN.
type reading struct {
	time            time.Time
	partitions      int
	records         float64 // the sum of their end offsets
	lag, lagSeconds float64
	missing         error // what could not be read
}

// History returns what has been sampled for a caller, after another sample if one is due. The
// history is nil only if nothing could be read; otherwise an error says what the last sample lacks.
func (s *HistorySampler) History(ctx context.Context, client *kgo.Client, caller string, q wire.HistoryQuery) (*History, error) {
	return s.history(ctx, trackKey{caller, q}, func() (reading, error) {
		if q.Scope == wire.HistoryOfGroup {
			return readGroup(ctx, client, q.Name)
		}
		return readTopics(ctx, client, q)
	})
}

func (s *HistorySampler) history(ctx context.Context, key trackKey, read func() (reading, error)) (*History, error) {
	t := s.track(key)
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if now := time.Now(); now.Sub(t.last.time) >= samplerStep/2 && stepStart(now) != stepStart(t.last.time) {
		r, err := read()
		if err != nil {
			return nil, err
		}
		t.add(r)
	}
	own := &wire.History{StepMs: int32(samplerStep.Milliseconds()), Points: t.points}
	h := mergeHistories([]brokerHistory{{History: own}}, key.query.Scope)
	h.Source = "console"
	h.Series.BytesIn, h.Series.BytesOut, h.Series.ProduceP50Ms, h.Series.ProduceP99Ms = nil, nil, nil, nil
	if key.query.Scope != wire.HistoryOfGroup {
		h.Series.LagSeconds = nil
	}
	return h, t.last.missing
}

func stepStart(t time.Time) (ms int64) { return t.Truncate(samplerStep).UnixMilli() }

func (t *track) add(r reading) {
	p := wire.UnknownPoint(stepStart(r.time), int32(samplerStep.Milliseconds()))
	p.Lag, p.LagSeconds = r.lag, r.lagSeconds
	if elapsed := r.time.Sub(t.last.time); elapsed <= samplerGapMax {
		p.SpanMs = max(p.SpanMs, int32(p.EndMs-stepStart(t.last.time)))
		if r.partitions >= t.last.partitions && r.records >= t.last.records { // or a topic was deleted
			p.RecordsIn = (r.records - t.last.records) / elapsed.Seconds()
		}
	}
	t.points = slices.DeleteFunc(t.points, func(old wire.HistoryPoint) bool {
		return old.EndMs >= p.EndMs || old.EndMs <= p.EndMs-historyLength.Milliseconds() // the clock may have been set back
	})
	t.last, t.points = r, append(t.points, p)
}

// track finds or creates a track, for which it may drop the one that was asked for longest ago.
func (s *HistorySampler) track(key trackKey) *track {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tracks[key]
	if t == nil {
		if len(s.tracks) >= samplerTracksMax {
			s.dropLocked(s.oldestLocked())
		}
		if s.tracks == nil {
			s.tracks = map[trackKey]*track{}
		}
		t = &track{turn: make(chan struct{}, 1), forget: time.AfterFunc(historyLength, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.dropLocked(key)
		})}
		s.tracks[key] = t
	}
	t.asked = time.Now()
	t.forget.Reset(historyLength)
	return t
}

func (s *HistorySampler) oldestLocked() (oldest trackKey) {
	var asked time.Time
	for key, t := range s.tracks {
		if asked.IsZero() || t.asked.Before(asked) {
			oldest, asked = key, t.asked
		}
	}
	return oldest
}

func (s *HistorySampler) dropLocked(key trackKey) {
	if t := s.tracks[key]; t != nil {
		t.forget.Stop()
		delete(s.tracks, key)
	}
}

// Close forgets all histories.
func (s *HistorySampler) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.tracks {
		s.dropLocked(key)
	}
}

// readTopics samples one topic, or all of them.
func readTopics(ctx context.Context, client *kgo.Client, q wire.HistoryQuery) (reading, error) {
	var names []string
	if q.Scope == wire.HistoryOfTopic {
		names = []string{q.Name}
	}
	s, err := TakeSample(ctx, client, names)
	if s == nil {
		return reading{}, err
	}
	r := reading{time: s.Time, partitions: len(s.partitions), records: orNaN(sum(s.partitions, s.ends)), lagSeconds: math.NaN(), missing: err}
	for _, g := range s.Groups {
		r.lag += float64(orZero(g.Lag))
	}
	if err != nil {
		r.lag = math.NaN()
	}
	return r, nil
}

func readGroup(ctx context.Context, client *kgo.Client, name string) (reading, error) {
	groups, err := DescribeGroups(ctx, client, name)
	if len(groups) == 0 {
		return reading{}, err
	}
	err = errors.Join(err, HideForbiddenTopics(ctx, client, groups), ReadLag(ctx, client, groups))
	_ = ReadLagSeconds(ctx, client, groups, time.Now()) // needs the right to read; without it the series is unknown
	return reading{time: time.Now(), records: math.NaN(), lag: orNaN(groups[0].Lag), lagSeconds: orNaN(groups[0].LagSeconds), missing: err}, nil
}

func orNaN[T int64 | float64](v *T) float64 {
	if v == nil {
		return math.NaN()
	}
	return float64(*v)
}
