package whole

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// offsets has an offset for some partitions.
type offsets map[partitionName]int64

// served is what clients get from a cluster in which no transaction is open.
type served struct {
	ends                   offsets
	uncommitted, committed []*kgo.Record      // with the markers
	positions              map[string]offsets // by group
}

// readServed returns the first complete reading of the cluster.
func (s *site) readServed() (v *served, err error) {
	err = eventually(recoveryMax, "reading the cluster", func(ctx context.Context) (err error) {
		cl := s.client(s.operator)
		defer cl.Close()
		v = new(served)
		if v.ends, err = stableEnds(ctx, cl); err != nil {
			return err
		}
		if v.positions, err = fetchPositions(ctx, cl); err != nil {
			return err
		}
		if v.uncommitted, err = s.readUpTo(ctx, v.ends, kgo.ReadUncommitted()); err != nil {
			return err
		}
		v.committed, err = s.readUpTo(ctx, v.ends, kgo.ReadCommitted())
		return err
	})
	return v, cmp.Or(s.failure(), err)
}

// stableEnds fails while a transaction is open.
func stableEnds(ctx context.Context, cl *kgo.Client) (offsets, error) {
	var names []string
	for _, t := range backupTopics {
		names = append(names, t.name)
	}
	stable, stableErr := kadm.NewClient(cl).ListCommittedOffsets(ctx, names...)
	listed, err := kadm.NewClient(cl).ListEndOffsets(ctx, names...)
	if err := cmp.Or(stableErr, err, stable.Error(), listed.Error()); err != nil {
		return nil, err
	}
	ends := offsets{}
	for _, t := range backupTopics {
		for number := range t.partitions {
			p := partitionName{topic: t.name, number: number}
			end, found := listed.Lookup(t.name, number)
			if last, _ := stable.Lookup(t.name, number); !found || last.Offset != end.Offset {
				return nil, fmt.Errorf("%v is missing, or has a transaction that is open from offset %d", p, last.Offset)
			}
			ends[p] = end.Offset
		}
	}
	return ends, nil
}

func fetchPositions(ctx context.Context, cl *kgo.Client) (map[string]offsets, error) {
	positions := map[string]offsets{}
	for _, c := range copiers {
		fetched, err := kadm.NewClient(cl).FetchOffsets(kadm.RequireStable(ctx), c.group())
		if err := cmp.Or(err, fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, fmt.Errorf("the positions of group %s: %w", c.group(), err)
		}
		positions[c.group()] = offsets{}
		fetched.Each(func(o kadm.OffsetResponse) {
			positions[c.group()][partitionName{topic: o.Topic, number: o.Partition}] = o.At
		})
	}
	return positions, nil
}

func (s *site) readUpTo(ctx context.Context, ends offsets, isolation kgo.IsolationLevel) (records []*kgo.Record, err error) {
	from := map[string]map[int32]kgo.Offset{}
	left := offsets{}
	for p, end := range ends {
		if from[p.topic] == nil {
			from[p.topic] = map[int32]kgo.Offset{}
		}
		from[p.topic][p.number] = kgo.NewOffset().At(0)
		if end > 0 {
			left[p] = end
		}
	}
	cl := s.client(s.operator, kgo.ConsumePartitions(from), kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchIsolationLevel(isolation),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(100*time.Millisecond))
	defer cl.Close()
	for len(left) > 0 {
		fetches := cl.PollFetches(ctx)
		for _, failed := range fetches.Errors() {
			if errors.Is(failed.Err, kerr.OffsetOutOfRange) {
				s.failf("%s-%d refuses a consumer that reads it from offset 0: %w", failed.Topic, failed.Partition, failed.Err)
			}
			err = fmt.Errorf("reading up to %v: %w", left, failed.Err)
		}
		if err != nil {
			return nil, err
		}
		for r := range fetches.RecordsAll() {
			records = append(records, r)
			if at := addressOf(r); at.offset+1 >= left[at.partitionName] {
				delete(left, at.partitionName)
			}
		}
	}
	return records, nil
}

// contents is what a cluster serves, in the terms of a journal.
type contents struct {
	*served
	// stored and visible have the offsets of the records that each isolation level shows.
	stored, visible map[*entry]int64
	committed       map[*journalTxn]bool // those of which a record is visible
}

// judge requires a cluster to serve the journal up to a cut, and with it all that was acknowledged before a time.
func (j *journal) judge(v *served, cut offsets, before time.Time) (c *contents, err error) {
	c = &contents{served: v, committed: map[*journalTxn]bool{}}
	for p, end := range v.ends {
		if end < cut[p] {
			return nil, fmt.Errorf("short log: %v ends at %d, and the point at %d", p, end, cut[p])
		}
	}
	if c.stored, err = j.identify(v.uncommitted, cut); err != nil {
		return nil, err
	}
	if c.visible, err = j.identify(v.committed, cut); err != nil {
		return nil, err
	}
	balance := 0
	for e := range c.visible {
		balance += e.amount
		if e.txn == nil {
			continue
		}
		if e.txn.outcome == txnAborted {
			return nil, fmt.Errorf("aborted read: %v is visible", e)
		}
		c.committed[e.txn] = true
	}
	if err := cmp.Or(j.checkEntries(c, cut, before), j.checkPositions(c, before)); err != nil {
		return nil, err
	}
	if balance != 0 {
		return nil, fmt.Errorf("the balances add up to %d", balance)
	}
	return c, nil
}

// identify requires each record to have been written, once, and where it is now.
func (j *journal) identify(records []*kgo.Record, cut offsets) (map[*entry]int64, error) {
	found := map[*entry]int64{}
	for _, r := range records {
		if r.Attrs.IsControl() {
			continue
		}
		at := addressOf(r)
		index, err := strconv.Atoi(fmt.Sprintf("%.8s", r.Value))
		if err != nil || index >= len(j.entries) {
			return nil, fmt.Errorf("%v has a record that was never written: %.20q", at, r.Value)
		}
		e := j.entries[index]
		switch _, repeated := found[e]; {
		case e.gone:
			return nil, fmt.Errorf("%v has record %d, which an earlier restore had left out", at, index)
		case repeated || at.partitionName != e.at.partitionName || e.at.offset >= 0 && e.at.offset != at.offset:
			return nil, fmt.Errorf("moved record: %v has %v", at, e)
		case string(r.Key) != e.key || !bytes.Equal(r.Value, e.value):
			return nil, fmt.Errorf("%v has changed", e)
		case at.offset >= cut[at.partitionName]:
			return nil, fmt.Errorf("%v has a record, and the cut is at %d", at, cut[at.partitionName])
		}
		found[e] = at.offset
	}
	return found, nil
}

// checkEntries requires every record that should be there. A torn transaction is reported before any loss.
func (j *journal) checkEntries(c *contents, cut offsets, before time.Time) (loss error) {
	type tableKey struct{ topic, key string }
	latest := map[tableKey]int64{}
	for e, offset := range c.visible {
		k := tableKey{topic: e.topic.name, key: e.key}
		latest[k] = max(latest[k], offset)
	}
	for _, e := range j.entries {
		if e.gone || e.acked.IsZero() {
			continue
		}
		_, stored := c.stored[e]
		_, visible := c.visible[e]
		inCut := e.at.offset < cut[e.at.partitionName]
		counts := e.txn == nil || c.committed[e.txn]
		compacted := e.topic.compacted && (!counts || latest[tableKey{topic: e.topic.name, key: e.key}] > e.at.offset)
		switch {
		case e.txn != nil && counts && !visible && !compacted:
			return fmt.Errorf("torn transaction: %v is not visible, and another of its records is", e)
		case loss != nil:
		case !inCut && e.acked.Before(before):
			loss = fmt.Errorf("lost write: %v is beyond the cut at %d, and was promised", e, cut[e.at.partitionName])
		case !counts && e.txn.outcome == txnCommitted && e.txn.committed.Before(before):
			loss = fmt.Errorf("lost transaction: %v is not visible, and its commit was promised", e)
		case inCut && !compacted && (!stored || counts && !visible):
			loss = fmt.Errorf("gap: %v is missing, and the cut is at %d", e, cut[e.at.partitionName])
		}
	}
	return loss
}

// checkPositions compares the position of each copier with its input and its output.
func (j *journal) checkPositions(c *contents, before time.Time) error {
	for _, p := range j.positions {
		if at := c.positions[p.group][p.next.partitionName]; at < p.next.offset && p.acked.Before(before) {
			return fmt.Errorf("lost position: group %s is at %d, and was promised %v", p.group, at, p.next)
		}
	}
	for _, copier := range copiers {
		positions := c.positions[copier.group()]
		copies := map[address]int{}
		for e := range c.visible {
			if e.topic != copier.output {
				continue
			}
			copies[e.copyOf]++
			switch from := e.copyOf; {
			case from.offset >= c.ends[from.partitionName]:
				return fmt.Errorf("%v is a copy of %v, which is beyond the end", e, from)
			case copier.exactlyOnce && (copies[from] > 1 || from.offset >= positions[from.partitionName]):
				return fmt.Errorf("duplicate: %v is copy %d of %v, and its group is at %d", e, copies[from], from, positions[from.partitionName])
			}
		}
		for p, next := range positions {
			if next > c.ends[p] {
				return fmt.Errorf("position beyond its data: group %s is at %d of %v, which ends at %d", copier.group(), next, p, c.ends[p])
			}
			for offset := range next { // the input has no markers
				if input := (address{partitionName: p, offset: offset}); copies[input] == 0 {
					return fmt.Errorf("position ahead of its output: group %s is at %d, and %v has no copy", copier.group(), next, input)
				}
			}
		}
	}
	return nil
}

// checkCut requires a cut that has a record to have all that were acknowledged before that was sent.
func (j *journal) checkCut(cut offsets, before time.Time) error {
	var last, first *entry // that was sent of those in the cut, and that was acknowledged of the others
	for _, e := range j.entries {
		switch inCut := e.at.offset < cut[e.at.partitionName]; {
		case e.gone || e.acked.IsZero():
		case inCut && (last == nil || e.sent.After(last.sent)):
			last = e
		case !inCut && (first == nil || e.acked.Before(first.acked)):
			first = e
		}
	}
	switch {
	case first == nil:
	case first.acked.Before(before):
		return fmt.Errorf("lost write: it lacks %v, which was promised", first)
	case last != nil && first.acked.Before(last.sent):
		return fmt.Errorf("effect without its cause: it has %v, and lacks %v, which was acknowledged before that was sent", last, first)
	}
	return nil
}
