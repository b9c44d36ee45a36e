package upsert

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/moldau/moldau/internal/connect/debezium"
	"github.com/moldau/moldau/internal/connect/iceberg/columns"
	"github.com/moldau/moldau/internal/connect/iceberg/datafile"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
)

// A truncate event is in one partition, and concerns all. So each row has its event's position in the
// source's log. The truncation deletes the rows before its own, and is stored with the commit, so that
// all tasks drop the earlier events that they have yet to commit.

// sourceColumn has that position.
const sourceColumn = "_kafka_source_position"

// The first byte of a value of that column, which is followed by three numbers.
const (
	sourceStreamed    = 1
	sourceIncremental = 2
	sourceBytes       = 25
)

// Truncations have the position of the last truncation of each topic.
type Truncations map[string]debezium.Position

// HasSourceColumn reports whether the rows of a schema can be ordered around a truncation.
func HasSourceColumn(schema *iceberg.Schema) bool {
	_, found := schema.FindFieldByName(sourceColumn)
	return found
}

// WithSourceColumn returns a schema of which that is so.
func WithSourceColumn(schema *iceberg.Schema, lastColumnID int) *iceberg.Schema {
	added := iceberg.NestedField{ID: max(lastColumnID, schema.HighestFieldID()) + 1, Name: sourceColumn, Type: iceberg.PrimitiveTypes.Binary}
	return iceberg.NewSchemaWithIdentifiers(0, schema.IdentifierFieldIDs, append(schema.Fields(), added)...)
}

func encodeSource(p debezium.Position) any {
	if p == (debezium.Position{}) {
		return nil
	}
	b := append(make([]byte, 0, sourceBytes), sourceStreamed)
	if p.Incremental {
		b[0] = sourceIncremental
	}
	for _, n := range []int64{p.LSN, p.Millis, p.MadeNanos} {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

// rowPrecedes reports whether a row with a value in the source column is from before a truncation.
// One without is older than the column, or not from the source.
func rowPrecedes(value any, truncation debezium.Position) (bool, error) {
	if value == nil {
		return true, nil
	}
	b, _ := value.([]byte)
	if len(b) != sourceBytes || b[0] > sourceIncremental {
		return false, errors.New("a value of column " + sourceColumn + " is of an unknown format")
	}
	number := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[1+8*i:])) }
	return debezium.Position{Incremental: b[0] == sourceIncremental, LSN: number(0), Millis: number(1), MadeNanos: number(2)}.Before(truncation)
}

func unordered(topic string, cause error) error {
	if cause == nil {
		return nil
	}
	return fmt.Errorf("the events in the partitions of topic %q cannot be ordered around a truncation: %w; "+
		"capture the source anew into a topic with one partition, and write that to a new table", topic, cause)
}

func (p *pending) precedes(truncation debezium.Position) (bool, error) {
	if truncation == (debezium.Position{}) || p.source == (debezium.Position{}) {
		return false, nil
	}
	before, err := p.source.Before(truncation)
	return before, unordered(p.origin.Topic, err)
}

// advance enters a truncation, unless a later one is there.
func (ts Truncations) advance(topic string, at debezium.Position) (err error) {
	later := at != debezium.Position{}
	if later && ts[topic] != (debezium.Position{}) {
		later, err = ts[topic].Before(at)
	}
	if later {
		ts[topic] = at
	}
	return unordered(topic, err)
}

// Truncate deletes all rows so far of a topic with one partition.
func (b *Batch) Truncate(topic string) {
	b.truncations[topic] = debezium.Position{}
	for key, p := range b.pending {
		if p.origin.Topic == topic {
			b.drop(key)
		}
	}
}

// TruncateBefore deletes the rows of a topic that precede a position in the source's log.
func (b *Batch) TruncateBefore(topic string, at debezium.Position) error {
	if err := at.Check(); err != nil {
		return unordered(topic, err)
	}
	return b.truncations.advance(topic, at)
}

// A truncatedFile says which rows of a data file the batch's truncations delete.
type truncatedFile struct {
	rows  bitmap
	whole bool
}

// truncate adds the effect of the batch's truncations to the plan. sole says that the table has only one topic.
func (p *planner) truncate(ctx context.Context, sole bool) (err error) {
	if len(p.truncations) == 0 {
		return nil
	}
	for id, f := range p.index.byID {
		found, known := p.truncated[id]
		if !known {
			if found, err = p.findTruncated(ctx, p.table, f, sole); err != nil {
				return err
			}
			p.truncated[id] = found
		}
		if found.whole {
			p.removed[f.FilePath()] = true
			p.Removed = append(p.Removed, f.DataFile)
		} else {
			p.delete(f.DataFile, found.rows.without(f.deleted)...)
		}
	}
	stays := func(url string) bool { return p.index.files[url] != nil && !p.removed[url] }
	for _, d := range p.index.deletes {
		if !slices.ContainsFunc(d.targets, stays) {
			p.Removed = append(p.Removed, d.DataFile)
		}
	}
	return nil
}

func (b *Batch) findTruncated(ctx context.Context, t *table.Table, f *dataFile, sole bool) (truncatedFile, error) {
	topics, sources := columnIn(t.Schema(), columns.TopicColumn), columnIn(t.Schema(), sourceColumn)
	if !sole && !topics.exists() {
		return truncatedFile{}, fmt.Errorf("one of its topics has a truncate event, and without a column %s its rows cannot be told from the others; give each topic its own table", columns.TopicColumn)
	}
	found := truncatedFile{whole: true}
	err := Scan(ctx, t, f, append(idsOf(topics, sources), b.index.key[0]), func(position int64, row datafile.Row) error {
		if f.deleted.has(position) {
			return nil
		}
		for topic, at := range b.truncations {
			if from := topics.of(row); from != topic && (from != nil || !sole) {
				continue
			}
			if gone, err := isTruncated(row, sources, at); gone || err != nil {
				found.rows.add(position)
				return unordered(topic, err)
			}
		}
		found.whole = false
		return nil
	})
	return found, err
}

func isTruncated(row datafile.Row, sources column, at debezium.Position) (bool, error) {
	switch {
	case at == debezium.Position{}:
		return true, nil
	case !sources.exists():
		return false, errors.New("the table has no column " + sourceColumn)
	}
	return rowPrecedes(sources.of(row), at)
}
