package datagen

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/connect"
)

// Source writes generated records to a topic, exactly once.
var Source = connect.Plugin{
	Class: "moldau.DatagenSourceConnector",
	Doc:   "Writes made-up records to a topic. The same settings always give the same records.",
	Settings: connect.Settings{
		{Name: "topic", Required: true, Doc: "The topic to write to."},
		{Name: "kind", Default: "orders", OneOf: slices.Sorted(maps.Keys(kinds)),
			Doc: "The kind of data. Orders, clicks and users are structs, keyed by the user's ID. A sequence has the record's number as its value and the source partition as its key."},
		{Name: "rate", Type: connect.SettingInt, Default: "10", Check: connect.AtLeast(0), Doc: "Records per second, of all tasks together. 0 means as fast as possible."},
		{Name: "limit", Type: connect.SettingLong, Default: "0", Check: connect.AtLeast(0), Doc: "The number of records after which the connector idles. 0 means no limit."},
		{Name: "seed", Type: connect.SettingLong, Default: "0", Doc: "Another seed gives other data."},
		{Name: "source.partitions", Type: connect.SettingInt, Default: "8", Check: between(1, 1024),
			Doc: "The number of parts that the work is split into, up to 1024, and so the most tasks that have work. To change it, reset the offsets."},
		{Name: "batch.size", Type: connect.SettingInt, Default: "1000", Check: between(1, 100_000), Doc: "The most records in one batch, up to 100000."},
		{Name: "value.converter", Default: "org.apache.kafka.connect.json.JsonConverter", Doc: "The converter of values. The worker's does not apply."},
		{Name: "value.converter.schemas.enable", Type: connect.SettingBoolean, Default: "false", Doc: "Whether each JSON value carries its schema."},
	},
	NewSource:      newSource,
	ExactlyOnce:    true,
	ValidateOffset: validateOffset,
}

func between(least, most int) func(string) error {
	return func(value string) error {
		if n, _ := strconv.Atoi(value); n < least || n > most {
			return fmt.Errorf("%s is out of range; it must be from %d to %d", value, least, most)
		}
		return nil
	}
}

// A Poll waits between these times for the next record to be due.
const waitMin, waitMax = 10 * time.Millisecond, 200 * time.Millisecond

type source struct {
	topic      string
	kind       kind
	seed       uint64
	limit      int64
	partitions int64
	batchSize  int

	// lanes are the task's source partitions that have not reached the limit. They take turns.
	lanes []*lane
	turn  int

	rate    float64 // of this task, per second; 0 for no limit
	credit  float64 // how many records were due at checked
	checked time.Time

	pcg     rand.PCG
	records []connect.Record
}

// A lane is a source partition.
type lane struct {
	partition map[string]any
	next      int64 // the number of its next record
	advanced  bool  // in the current batch
}

func newSource(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
	return openSource(task, kinds[task.Config["kind"]], task.Config)
}

// openSource takes the settings of [Source], other than kind, from cfg.
func openSource(task *connect.SourceTask, records kind, cfg connect.Config) (connect.Source, error) {
	s := &source{
		topic: cfg["topic"], kind: records, seed: uint64(cfg.Int64("seed")), limit: cfg.Int64("limit"),
		partitions: cfg.Int64("source.partitions"), batchSize: cfg.Int("batch.size"), credit: 1, checked: time.Now(),
	}
	if s.limit == 0 {
		s.limit = numberMax
	}
	positions := map[int64]int64{}
	for _, o := range task.Offsets {
		if err := validateOffset(cfg, o); err != nil {
			return nil, fmt.Errorf("the stored offset of %v: %w", o.Partition, err)
		}
		p, _ := o.Partition["partition"].(int64)
		positions[p], _ = o.Offset["position"].(int64)
	}
	for p := int64(task.ID); p < s.partitions; p += int64(task.Count) {
		s.rate += cfg.Float64("rate") / float64(s.partitions)
		if next := positions[p]*s.partitions + p; next < s.limit {
			s.lanes = append(s.lanes, &lane{partition: map[string]any{"partition": p}, next: next})
		}
	}
	slices.SortFunc(s.lanes, func(a, b *lane) int { return cmp.Compare(a.next, b.next) })
	return s, nil
}

// numberMax keeps the numbers of records from overflowing.
const numberMax = math.MaxInt64 / 2

func validateOffset(cfg connect.Config, o connect.SourceOffset) error {
	if o.Offset == nil {
		return nil
	}
	partitions := cfg.Int64("source.partitions")
	if stored, ok := o.Offset["partitions"]; ok && stored != partitions {
		return fmt.Errorf("it is for source.partitions=%v; set that again, or reset the connector's offsets", stored)
	}
	if p, ok := o.Partition["partition"].(int64); !ok || p < 0 || p >= partitions || len(o.Partition) != 1 {
		return fmt.Errorf(`the partition must have only a "partition", from 0 to %d`, partitions-1)
	}
	if position, ok := o.Offset["position"].(int64); !ok || position < 0 || position > numberMax/partitions {
		return errors.New(`the offset needs a "position", which is the number of records that the partition has written`)
	}
	return nil
}

func (s *source) Poll(ctx context.Context) (connect.Batch, error) {
	n, wait := s.due()
	if n == 0 {
		select {
		case <-ctx.Done():
		case <-time.After(wait):
			n, _ = s.due()
		}
	}
	var advanced []*lane
	random := rand.New(&s.pcg)
	for s.records = s.records[:0]; len(s.records) < n && len(s.lanes) > 0; {
		s.turn %= len(s.lanes)
		l := s.lanes[s.turn]
		s.pcg.Seed(s.seed, uint64(l.next)*0x9e3779b97f4a7c15) // spreads neighbouring numbers
		key, value := s.kind(l.next, l.next%s.partitions, random)
		s.records = append(s.records, connect.Record{Topic: s.topic, Key: connect.Data{Schema: stringSchema, Value: key}, Value: value})
		if !l.advanced {
			l.advanced, advanced = true, append(advanced, l)
		}
		if l.next += s.partitions; l.next < s.limit {
			s.turn++
		} else {
			s.lanes = slices.Delete(s.lanes, s.turn, s.turn+1)
		}
	}
	s.credit -= float64(len(s.records))
	batch := connect.Batch{Records: s.records}
	for _, l := range advanced {
		l.advanced = false
		batch.Offsets = append(batch.Offsets, connect.SourceOffset{Partition: l.partition, Offset: map[string]any{"position": l.next / s.partitions, "partitions": s.partitions}})
	}
	return batch, nil
}

// due returns how many records may be written now, or else how long to wait. A task that was held
// up catches up by at most a second's records.
func (s *source) due() (n int, wait time.Duration) {
	switch {
	case len(s.lanes) == 0:
		return 0, waitMax
	case s.rate == 0:
		return s.batchSize, 0
	case s.credit < 1 && time.Since(s.checked) < waitMin:
		return 0, waitMin // for a batch of more than a record or two
	}
	now := time.Now()
	s.credit, s.checked = min(s.credit+now.Sub(s.checked).Seconds()*s.rate, s.rate+1), now
	wait = time.Duration((1 - s.credit) / s.rate * float64(time.Second))
	return int(min(s.credit, float64(s.batchSize))), min(max(wait, waitMin), waitMax)
}

func (s *source) Close() error { return nil }
