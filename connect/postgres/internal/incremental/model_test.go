package incremental

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect"
)

const modelKeys = 12

var modelName = Name{Schema: "s", Table: "t"}

// A modelRow has a small value, and a large one that an update can leave unsent.
type modelRow struct {
	small, large int
	written      int // the place in the log of the change that wrote it
}

type operation int

const (
	opWrite operation = iota // sends all values
	opTouch                  // leaves the large value unsent
	opMove                   // changes the key from old, and leaves the large value unsent
	opDelete
	opTruncate
)

// A transaction has one change. Its place in the log, from 1, is its LSN.
type transaction struct {
	xid      uint32
	op       operation
	key, old int
	row      modelRow
}

// A database commits in three steps that are independent of each other: a transaction is logged,
// the log is flushed, which lets it be sent, and it becomes visible, which releases its locks.
type database struct {
	random    *rand.Rand
	log       []transaction
	flushed   int
	invisible []transaction
	rows      map[int]modelRow // as queries see them
	shape     Shape
	nextXID   uint32
	ended     uint32 // one more than the highest transaction that is visible
}

func (d *database) view() View {
	v := View{Next: d.ended}
	for _, x := range d.invisible {
		if int32(x.xid-d.ended) < 0 {
			v.Running = append(v.Running, x.xid)
		}
	}
	return v
}

func (d *database) locked(key int) bool {
	return slices.ContainsFunc(d.invisible, func(x transaction) bool { return x.op == opTruncate || x.key == key || x.old == key })
}

func (d *database) write() {
	key, other := d.random.IntN(modelKeys), d.random.IntN(modelKeys)
	row, exists := d.rows[key]
	_, taken := d.rows[other]
	x := transaction{xid: d.nextXID, key: key, old: key, row: row}
	x.row.small, x.row.written = d.random.Int(), len(d.log)+1
	switch n := d.random.IntN(40); {
	case d.locked(key):
		return
	case n == 0 && len(d.invisible) == 0:
		x.op = opTruncate
	case !exists || n < 6:
		x.row.large = 1 + d.random.IntN(1000)
	case n < 14 && !taken && !d.locked(other):
		x.op, x.key = opMove, other
	case n < 22:
		x.op = opDelete
	default:
		x.op = opTouch
	}
	d.nextXID++
	d.log, d.invisible = append(d.log, x), append(d.invisible, x)
}

func (d *database) reveal() {
	if len(d.invisible) == 0 {
		return
	}
	i := d.random.IntN(len(d.invisible))
	x := d.invisible[i]
	d.invisible = slices.Delete(d.invisible, i, i+1)
	if int32(x.xid-d.ended) >= 0 {
		d.ended = x.xid + 1
	}
	delete(d.rows, x.old)
	if x.op == opTruncate {
		clear(d.rows)
	} else if x.op != opDelete {
		d.rows[x.key] = x.row
	}
}

// alter converts every row, or drops a partition, without an event. It needs the table for itself.
func (d *database) alter() {
	if len(d.invisible) > 0 {
		return
	}
	d.flushed = len(d.log)
	version := d.shape.Columns[0].Version + 1
	if d.random.IntN(2) == 0 {
		maps.DeleteFunc(d.rows, func(key int, _ modelRow) bool { return key%3 == 0 })
		d.shape.Files = map[uint32]uint32{100 + version: version}
	} else {
		for key, row := range d.rows {
			row.large++
			d.rows[key] = row
		}
		d.shape.Files = map[uint32]uint32{slices.Collect(maps.Keys(d.shape.Files))[0]: version}
	}
	d.shape.Columns = []Column{{Number: 1, Name: "large", Version: version}}
}

// output is what a crash rolls back: the copy, and how far the stream is.
type output struct {
	rows    map[int]modelRow
	changed [modelKeys]int // the last change of each key that was delivered
	lsn     int
}

func (o output) clone() output {
	o.rows = maps.Clone(o.rows)
	return o
}

type modelChunk struct {
	job     *Job
	rows    map[int]modelRow
	missing []int
	step    Step
}

// A model is a task with a copy behind it. flaw names a rule that it breaks.
type model struct {
	*database
	flaw string

	output, stored output
	offsets        []connect.SourceOffset
	ledger         *Ledger
	window         *Window
	held           *modelChunk
	err            error
}

func (m *model) inspect() {
	if t := m.ledger.Get(modelName); !reflect.DeepEqual(t.Shape, m.shape) {
		m.ledger.Stage(modelName, t.Reshape(m.shape).Repair(t.Compare(m.shape), m.flaw != "never truncates"))
	}
}

func (m *model) open() {
	var writers []uint32
	for _, x := range m.invisible {
		writers = append(writers, x.xid)
	}
	if m.flaw == "forgets the writers" {
		writers = nil
	}
	m.window = Open(writers)
}

func (m *model) read() {
	m.inspect()
	job := m.ledger.Get(modelName).Job
	if job == nil || m.held != nil && m.held.job == job || m.locked(-1) {
		return
	}
	if m.window == nil {
		m.open()
	}
	if !m.window.Admits(m.view()) && m.flaw != "reads in any view" {
		return
	}
	m.held = m.chunk(job)
	if m.flaw == "forgets the end of the log" {
		m.held.step.Until = 0
	}
	m.window.Hold(m.view(), pglogrepl.LSN(m.flushed))
}

func (m *model) chunk(job *Job) *modelChunk {
	const size = 3
	c := &modelChunk{job: job, rows: map[int]modelRow{}, step: Step{Until: pglogrepl.LSN(len(m.log) + 1)}}
	if len(job.Keys) > 0 {
		c.step.Keys = 1
		key, _ := strconv.Atoi(job.Keys[0][0])
		if row, exists := m.rows[key]; exists {
			c.rows[key] = row
		} else {
			c.missing = []int{key}
		}
		return c
	}
	after := -1
	if job.After != nil {
		after, _ = strconv.Atoi(job.After[0])
	}
	for key := after + 1; key < modelKeys && len(c.rows) < size; key++ {
		if row, exists := m.rows[key]; exists {
			c.rows[key] = row
		}
		if len(c.rows) == size {
			c.step.Columns, c.step.After = []string{"id"}, []string{strconv.Itoa(key)}
		}
	}
	return c
}

func (m *model) release() {
	c, t := m.held, m.ledger.Get(modelName)
	if m.held = nil; c == nil || c.job != t.Job {
		return
	}
	if t.Job.Truncate && c.step.Keys == 0 {
		clear(m.output.rows)
	}
	for key, row := range c.rows {
		if m.output.changed[key] > row.written {
			m.err = fmt.Errorf("row %d as of %d follows its change at %d", key, row.written, m.output.changed[key])
		}
		m.output.rows[key] = row
	}
	for _, key := range c.missing {
		delete(m.output.rows, key)
	}
	m.ledger.Stage(modelName, t.Advance(c.step))
}

func (m *model) stream() {
	// The stream can pass the chunk's place before it learns that.
	idle := m.output.lsn == m.flushed
	if m.window != nil && (idle || m.random.IntN(2) == 0) && m.window.Reach(pglogrepl.LSN(m.output.lsn)) {
		m.release()
	}
	if idle {
		return
	}
	x := m.log[m.output.lsn]
	m.inspect()
	if t := m.ledger.Get(modelName); t.Predates(m.shape.OID, x.xid) {
		m.ledger.Stage(modelName, t.Scan(t.Job.Reason, true))
	}
	if m.window != nil && m.window.Change(x.xid) {
		if m.flaw == "holds until the end of the log" {
			m.window.holding = true
		} else {
			m.release()
		}
	}
	complete := x.op == opMove || x.op == opTouch && m.flaw != "always sends placeholders" &&
		m.ledger.Get(modelName).Incomplete(pglogrepl.LSN(m.output.lsn+1))
	if complete && !m.view().Sees(x.xid) {
		return // the stream waits
	}
	m.output.lsn++
	m.apply(x, complete)
}

// apply does what the SQL sink does with a transaction's events.
func (m *model) apply(x transaction, complete bool) {
	o := &m.output
	copied, exists := o.rows[x.key]
	now, found := m.rows[x.key]
	switch {
	case x.op == opTruncate:
		clear(o.rows)
		for key := range o.changed {
			o.changed[key] = o.lsn
		}
		return
	case complete && found:
		x.row.large = now.large
	case x.op == opTouch && !complete && !exists:
		m.err = fmt.Errorf("the change at %d has a placeholder, and the copy lacks row %d", o.lsn, x.key)
	case x.op == opTouch || x.op == opMove:
		x.row.large = copied.large
	}
	delete(o.rows, x.old)
	if x.op != opDelete {
		o.rows[x.key] = x.row
	}
	o.changed[x.key], o.changed[x.old] = o.lsn, o.lsn
}

func (m *model) store() {
	m.ledger.Commit()
	if offsets := m.ledger.TakeOffsets(); offsets != nil {
		m.offsets = offsets
	}
	m.stored = m.output.clone()
}

func (m *model) crash() {
	var err error
	if m.ledger, err = Load("p", m.offsets); err != nil {
		m.err = err
	}
	m.output, m.window, m.held = m.stored.clone(), nil, nil
}

// damage spoils a row of the copy and has it read again, or asks for the whole table.
func (m *model) damage() {
	key := m.random.IntN(modelKeys)
	err := m.ledger.Request(modelName, func(t Table) (Table, error) {
		if key == 0 {
			return t.Scan("requested", false), nil
		}
		return t.Read("requested", [][]string{{strconv.Itoa(key)}})
	})
	if err != nil {
		m.err = err
	}
	if key > 0 {
		m.output.rows[key] = modelRow{large: -1}
	}
	m.store()
}

func runModel(seed uint64, flaw string) error {
	const firstXID = 1<<32 - 40 // IDs wrap around
	d := &database{random: rand.New(rand.NewPCG(seed, 0)), rows: map[int]modelRow{}, nextXID: firstXID, ended: firstXID}
	d.shape = Shape{OID: 1, Files: map[uint32]uint32{100: 0}, Numbers: 1, Columns: []Column{{Number: 1, Name: "large"}}}
	for key := range modelKeys {
		d.rows[key] = modelRow{small: key, large: 1}
	}
	m := &model{database: d, flaw: flaw, stored: output{rows: map[int]modelRow{}}}
	m.crash()
	flush := func() { d.flushed = len(d.log) }
	var actions []func()
	for _, action := range []func(){d.write, d.reveal, flush, m.read, m.stream, m.store} {
		actions = append(actions, slices.Repeat([]func(){action}, 2+d.random.IntN(30))...)
	}
	actions = append(actions, m.crash, m.crash, m.damage, d.alter)
	for range d.random.IntN(400) {
		actions[d.random.IntN(len(actions))]()
	}
	for flush(); len(d.invisible) > 0; {
		d.reveal()
	}
	for m.inspect(); m.output.lsn < len(d.log) || m.ledger.Get(modelName).Job != nil; m.stream() {
		m.read()
	}
	same := func(a, b modelRow) bool { return a.small == b.small && a.large == b.large }
	if m.err == nil && !maps.EqualFunc(m.output.rows, d.rows, same) {
		return fmt.Errorf("the copy is %v, and the table %v", m.output.rows, d.rows)
	}
	return m.err
}

const modelSeeds = 5000

func TestCopyEndsEqualInEveryInterleaving(t *testing.T) {
	for seed := range uint64(modelSeeds) {
		if err := runModel(seed, ""); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func TestModelNeedsEveryRule(t *testing.T) {
	for _, flaw := range []string{"forgets the writers", "reads in any view", "holds until the end of the log",
		"always sends placeholders", "forgets the end of the log", "never truncates"} {
		var err error
		for seed := uint64(0); seed < modelSeeds && err == nil; seed++ {
			err = runModel(seed, flaw)
		}
		if err == nil {
			t.Errorf("no seed fails for a task that %s", flaw)
		}
	}
}
