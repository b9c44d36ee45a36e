package queue

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Limits is what one fetch may take of one partition.
type Limits struct {
	Records, Bytes int
	// Exact is Kafka's record_limit mode (KIP-1206). Otherwise a fetch gets the rest of its last batch too.
	Exact bool
	// AtLeastOne takes the first batch even if it is larger than Bytes.
	AtLeastOne bool
}

// Range is the offsets from First to Last, inclusive, that are on the same delivery attempt.
type Range struct {
	First, Last ids.Offset
	Deliveries  int16
}

func appendRange(dst []Range, r Range) []Range {
	if n := len(dst) - 1; n >= 0 && dst[n].Last+1 == r.First && dst[n].Deliveries == r.Deliveries {
		dst[n].Last = r.Last
		return dst
	}
	return append(dst, r)
}

// Extent is adjacent batches of the log: from the one that holds From up to Next.
type Extent struct{ From, Next ids.Offset }

// Plan is the records that a fetch would acquire, and where the log has them.
type Plan struct {
	Ranges  []Range
	Extents []Extent
	// Unchecked are batches that may be aborted, though the group reads committed records. If there
	// are any, the plan is void, and the next one needs a call of Checked for each.
	Unchecked []*Batch

	flights []Extent // the batches of each range
	records int
	bytes   int
	batch   *Batch // the last one
}

// locksFree returns how many more records may be acquired.
func (c *Core) locksFree() int {
	return c.policy.LocksMax - c.records[acquired] - c.records[archiving] - c.records[dead] - c.pending.finished - c.writing.finished
}

// backlogged reports whether so many records wait for a retry that no others are delivered for the
// first time. That bounds the unfinished records, and with them the size of the stored state.
func (c *Core) backlogged() bool {
	waiting := c.records[sleeping] + c.records[blocked]
	return c.records[sleeping] >= c.policy.LocksMax && waiting >= c.policy.WaitingMax+c.policy.LocksMax
}

// offers reports whether a ready run may be delivered, if the log's readable part ends at logEnd.
func (c *Core) offers(r *run, logEnd ids.Offset) bool {
	return r.first < logEnd && (r.deliveries > 0 || !c.backlogged())
}

// Deliverable reports whether a fetch may get records, if the log's readable part ends at logEnd.
func (c *Core) Deliverable(logEnd ids.Offset) bool {
	if c.locksFree() <= 0 {
		return false
	}
	if _, oldest, ok := c.ready.Min(); ok {
		return c.offers(oldest, logEnd)
	}
	return c.end < logEnd && c.hasRoomToWait()
}

// Plan chooses ready records below logEnd, oldest first. It changes nothing, so that a failed read of
// the log costs no record a delivery attempt.
func (c *Core) Plan(limits Limits, logEnd ids.Offset) Plan {
	var p Plan
	var suspect *run // the first run of the plan, if that is suspect
	wanted, portion := min(limits.Records, c.locksFree()), c.policy.LocksMax
	c.ready.Scan(func(_ ids.Offset, r *run) bool {
		switch {
		case !c.offers(r, logEnd):
			return false
		case p.records == 0 && c.suspect(r):
			suspect, portion = r, min(portion, c.portion(r))
		case suspect == nil && c.suspect(r), suspect != nil && (r.flight != suspect.flight || c.lastAttempt(r)):
			return false
		}
		n := min(r.len(), wanted-p.records)
		if !limits.Exact && (n > 0 || p.batch != nil && r.batch.Base == p.batch.Base) { // sending a batch twice costs more than a few more locks
			n = r.len()
		}
		if n = min(n, portion-p.records); n <= 0 || !p.add(r, n, limits) {
			return false
		}
		if c.policy.ReadCommitted && r.batch.Unchecked && !slices.Contains(p.Unchecked, r.batch) {
			p.Unchecked = append(p.Unchecked, r.batch)
		}
		return true
	})
	return p
}

// Checked tells the core whether the transaction of an unchecked batch is aborted. If so, its ready
// records are finished, and it stays unchecked for those that become ready later.
func (c *Core) Checked(b *Batch, aborted bool) {
	if b.Unchecked = aborted; aborted {
		c.each(&c.ready, b.Base, b.Next-1, func(r *run) { c.finish(r, share.Archived) })
	}
}

// suspectAfter is the number of attempts from which a record may be one that kills its consumer.
func (c *Core) suspectAfter() int16 { return max(2, (c.policy.DeliveryLimit+1)/2) }

func (c *Core) suspect(r *run) bool { return r.deliveries >= c.suspectAfter() }

func (c *Core) lastAttempt(r *run) bool {
	return c.suspect(r) && r.deliveries >= c.policy.DeliveryLimit-1
}

// portion returns how many records a fetch gets that begins with a suspect run: half of its flight,
// half again with each attempt, and one at the last, so that it takes no others with it.
func (c *Core) portion(r *run) int {
	if c.lastAttempt(r) {
		return 1
	}
	return max(1, int(r.flight.Next-r.flight.From)>>(r.deliveries-c.suspectAfter()+1))
}

// add adds the first n records of a run, unless its batch is too large.
func (p *Plan) add(r *run, n int, limits Limits) bool {
	if b := r.batch; p.batch == nil || b.Base != p.batch.Base {
		if p.bytes+b.Bytes > limits.Bytes && (p.batch != nil || !limits.AtLeastOne) {
			return false
		}
		if p.batch != nil && p.batch.Next == b.Base {
			p.Extents[len(p.Extents)-1].Next = b.Next
		} else {
			p.Extents = append(p.Extents, Extent{r.first, b.Next})
		}
		p.bytes += b.Bytes
	}
	p.batch, p.records = r.batch, p.records+n
	p.Ranges = appendRange(p.Ranges, Range{r.first, r.first + ids.Offset(n) - 1, r.deliveries})
	if len(p.flights) < len(p.Ranges) {
		p.flights = append(p.flights, Extent{From: r.batch.Base})
	}
	p.flights[len(p.flights)-1].Next = r.batch.Next
	return true
}

// cut leaves out the records from an offset on.
func (p *Plan) cut(end ids.Offset) {
	p.Ranges = slices.DeleteFunc(p.Ranges, func(r Range) bool { return r.First >= end })
	if last := len(p.Ranges) - 1; last >= 0 {
		p.Ranges[last].Last = min(p.Ranges[last].Last, end-1)
		p.flights[last].Next = min(p.flights[last].Next, end)
	}
}

// Acquire locks those records of a plan for a member that are still ready, and returns them.
func (c *Core) Acquire(p *Plan, member string, now time.Time) []Range {
	var taken []Range
	due := now.Add(c.policy.LockDuration)
	for i, planned := range p.Ranges {
		c.each(&c.ready, planned.First, planned.Last, func(r *run) {
			if r.deliveries == 0 {
				r.flight = p.flights[i]
			}
			r.owner, r.deliveries = member, r.deliveries+1
			c.moveUntil(r, acquired, due)
			c.stats.Delivered += int64(r.count())
			c.delivered = max(c.delivered, r.last+1)
			taken = appendRange(taken, Range{r.first, r.last, r.deliveries})
		})
	}
	return taken
}
