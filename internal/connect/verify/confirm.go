package verify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/connect"
)

const (
	// attempts is how often rows are compared before they count as undecided.
	attempts = 5
	// attemptCells bounds the values that one attempt compares, and lookupKeys the keys of one query.
	attemptCells = 200_000
	lookupKeys   = 500
)

// A state is what a table has under one key. Its zero value is no row.
type state struct {
	rows   int
	hashes []uint64 // of each column, added up over the rows
}

func (s state) equal(o state) bool { return s.rows == o.rows && slices.Equal(s.hashes, o.hashes) }

// confirmRows lists the candidates that differ or stay undecided, until the report is full.
func (r *run) confirmRows(ctx context.Context, t *table, candidates []key, report *TableReport) (err error) {
	for open := range slices.Chunk(candidates, max(attemptCells/(len(t.fields)+4), 1)) {
		for i := 0; i < attempts && len(open) > 0 && !report.Unlisted; i++ {
			if open, err = r.attempt(ctx, t, open, report); err != nil {
				return err
			}
		}
		for _, k := range open {
			r.list(report, Row{Finding: Undecided, Key: k.values()})
		}
		if report.Unlisted {
			break
		}
	}
	return nil
}

// attempt lists the rows that differ for certain, and returns those that it cannot decide.
//
// If the topic gets no record for a key during the attempt, then all of the key's records are older
// than the first read of the source, and the sink has applied them before the copy is read. So the
// two must be equal. Reading the source twice would not do: a row can come and go in between.
func (r *run) attempt(ctx context.Context, t *table, keys []key, report *TableReport) (open []key, _ error) {
	start, err := r.Pipeline.EndOffsets(ctx, t.topic)
	if err != nil {
		return nil, err
	}
	before, err := t.lookUp(ctx, &t.source, keys)
	if err != nil {
		return nil, err
	}
	if err := r.catchUp(ctx, t.described, t.topic); err != nil {
		return nil, err
	}
	withheld, err := t.copied.Withheld(ctx) // before the rows, because one can be written at any time
	if err != nil {
		return nil, err
	}
	copied, err := t.lookUp(ctx, &t.copy, keys)
	if err != nil {
		return nil, err
	}
	keys = slices.DeleteFunc(keys, func(k key) bool { return copied[k].equal(before[k]) })
	if len(keys) == 0 {
		return nil, nil
	}
	after, err := t.lookUp(ctx, &t.source, keys)
	if err != nil {
		return nil, err
	}
	resting, err := r.resting(ctx, t, start, keys)
	if err != nil {
		return nil, err
	}
	for _, row := range withheld {
		delete(resting, t.keyOfRow(row))
	}
	for _, k := range keys {
		switch {
		case copied[k].equal(after[k]):
		case resting[k] && before[k].equal(after[k]):
			r.list(report, t.difference(k, after[k], copied[k]))
		default:
			open = append(open, k)
		}
	}
	return open, nil
}

// resting returns those of the keys for which the topic has no record since start. A record whose
// key is unknown, such as a truncation, counts for all.
func (r *run) resting(ctx context.Context, t *table, start Offsets, keys []key) (map[key]bool, error) {
	end, err := r.Pipeline.EndOffsets(ctx, t.topic)
	if err != nil {
		return nil, err
	}
	resting := map[key]bool{}
	for _, k := range keys {
		resting[k] = true
	}
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	err = r.Pipeline.Keys(ctx, t.topic, start, end, func(data connect.Data) {
		if k, known := t.keyOf(data); known {
			delete(resting, k)
		} else {
			clear(resting)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("reading topic %s: %w", t.topic, err)
	}
	return resting, nil
}

func (t *table) keyOf(data connect.Data) (_ key, known bool) {
	values := make([]string, t.keys)
	for i := range values {
		text, err := t.copied.KeyText(data, t.fields[i])
		if err != nil {
			return "", false
		}
		values[i] = t.copy.forms[i](text)
	}
	return joinKey(values), true
}

func (t *table) keyOfRow(texts map[string]string) key {
	values := make([]string, t.keys)
	for i := range values {
		values[i] = t.copy.forms[i](texts[t.copy.columns[i]])
	}
	return joinKey(values)
}

func (t *table) difference(k key, source, copied state) Row {
	row := Row{Finding: Changed, Key: k.values()}
	switch {
	case copied.rows < source.rows:
		row.Finding = Missing
	case copied.rows > source.rows:
		row.Finding = Extra
	default:
		for i, name := range t.source.columns {
			if source.hashes[i] != copied.hashes[i] {
				row.Columns = append(row.Columns, name)
			}
		}
	}
	return row
}

// lookUp returns the states of the keys that have rows.
func (t *table) lookUp(ctx context.Context, s *side, keys []key) (map[key]state, error) {
	states := map[key]state{}
	for part := range slices.Chunk(keys, lookupKeys) {
		if err := t.lookUpPart(ctx, s, part, states); err != nil {
			return nil, err
		}
	}
	return states, nil
}

// lookUpPart halves a query to get past a key of the other table that this one cannot hold.
func (t *table) lookUpPart(ctx context.Context, s *side, keys []key, states map[key]state) error {
	err := t.rows(ctx, s, keys, func(k key, hashes []uint64) error {
		if slices.Contains(keys, k) { // a collation can match others, also those of another part
			states[k] = states[k].with(hashes)
		}
		return nil
	})
	switch {
	case !errors.Is(err, ErrKeyType):
		return err
	case len(keys) == 1:
		return nil
	}
	if err := t.lookUpPart(ctx, s, keys[:len(keys)/2], states); err != nil {
		return err
	}
	return t.lookUpPart(ctx, s, keys[len(keys)/2:], states)
}

func (s state) with(hashes []uint64) state {
	sums := slices.Clone(hashes)
	for i, h := range s.hashes {
		sums[i] += h
	}
	return state{rows: s.rows + 1, hashes: sums}
}

// confirmTable is an attempt for rows that cannot be looked up. The whole table has to rest.
func (r *run) confirmTable(ctx context.Context, t *table, report *TableReport) error {
	start, err := r.Pipeline.EndOffsets(ctx, t.topic)
	if err != nil {
		return err
	}
	source, err := t.checksum(ctx, &t.source)
	if err != nil {
		return err
	}
	if err := r.catchUp(ctx, t.described, t.topic); err != nil {
		return err
	}
	withheld, err := t.copied.Withheld(ctx)
	if err != nil {
		return err
	}
	copied, err := t.checksum(ctx, &t.copy)
	if err != nil || copied == source {
		return err
	}
	end, err := r.Pipeline.EndOffsets(ctx, t.topic)
	if err != nil {
		return err
	}
	if !maps.Equal(start, end) || len(withheld) > 0 {
		return errors.New("its rows have no key that both tables can be searched by, and it changed while it was compared; try again when it is quiet")
	}
	report.Result = Different
	report.Unlisted = true
	return nil
}

func (t *table) checksum(ctx context.Context, s *side) (sum uint64, _ error) {
	err := t.rows(ctx, s, nil, func(_ key, hashes []uint64) error {
		sum += hashRow(hashes)
		return nil
	})
	return sum, err
}
