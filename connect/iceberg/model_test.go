package iceberg

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/iceberg/table"
	"github.com/moldau/moldau/internal/connect/iceberg/upkeep"
	"github.com/moldau/moldau/internal/connect/task"
)

var seeds = flag.Int("seeds", 1, "how many seeds TestModel tries with each workload")

// A model runs tasks with any partitions, so that most are each other's zombies. They crash, and their
// commits time out, land late, and race with each other and with other engines.
type model struct {
	*bench
	*rand.Rand
	want    map[string]object // by id
	serial  int
	runners [3]*runner
	late    []func() error
	expires bool
}

var workloads = []struct {
	name       string
	partitions int
	settings   []string
	produce    func(*model)
}{
	{"appends", 3, nil, (*model).append},
	{"moving keys", 3, []string{upserting, defaultPrefix + specOption + "=bucket(v,2)"}, (*model).move},
	{"events", 3, []string{upserting, byID}, (*model).change},
	{"events in one partition", 1, []string{upserting}, (*model).change},
}

func TestModel(t *testing.T) {
	for _, w := range workloads {
		for seed := range *seeds {
			t.Run(fmt.Sprint(w.name, "/", seed), func(t *testing.T) {
				m := &model{bench: newBench(t, w.partitions, w.settings...), Rand: rand.New(rand.NewPCG(uint64(seed), 0)), want: map[string]object{}}
				m.expires = w.name != "moving keys" // whose deletions are remembered by snapshots
				for range 3 {
					for range 30 {
						w.produce(m)
						m.step()
					}
					m.check()
				}
			})
		}
	}
}

func (m *model) newRow(id string) object {
	m.serial++
	m.want[id] = object{"id": id, "v": fmt.Sprint("v", m.serial), "big": fmt.Sprint("b", m.serial), fmt.Sprint("c", m.serial/40): true}
	return m.want[id]
}

func (m *model) append() { m.produce(m.IntN(3), nil, m.newRow(fmt.Sprint(m.serial))) }

func (m *model) move() {
	id := fmt.Sprint("k", m.IntN(10))
	if m.IntN(3) == 0 {
		delete(m.want, id)
		m.produce(m.IntN(3), id, nil)
	} else {
		m.produce(m.IntN(3), id, m.newRow(id))
	}
}

func (m *model) change() {
	n := m.IntN(9)
	id, partition := fmt.Sprint("k", n), n%len(m.partitions)
	switch old, dice := m.want[id], m.IntN(20); {
	case dice == 0:
		clear(m.want)
		m.event(partition, "t", nil, nil, nil)
	case old == nil:
		m.event(partition, "c", id, nil, m.newRow(id))
	case dice < 5:
		delete(m.want, id)
		m.event(partition, "d", id, object{"id": id}, nil)
		m.produce(partition, object{"id": id}, nil)
	case dice < 14:
		row := m.newRow(id)
		row["big"] = old["big"]
		m.event(partition, "u", id, nil, object{"id": id, "v": row["v"], "big": placeholder})
	default:
		m.event(partition, "u", id, nil, m.newRow(id))
	}
}

func (m *model) step() {
	i := m.IntN(len(m.runners))
	if m.runners[i] == nil {
		m.runners[i] = m.open(m.Perm(len(m.partitions))[:min(1+m.IntN(2), len(m.partitions))]...)
	}
	r := m.runners[i]
	m.around = m.fault(i)
	err := r.feed(r.task.Partitions[m.IntN(len(r.task.Partitions))], 1+m.IntN(6))
	if err == nil && m.IntN(2) == 0 {
		err = r.commit()
	}
	m.around = nil
	m.settle(i, err)
	if m.IntN(5) == 0 {
		m.interfere()
	}
}

// settle does what a worker does after a call, unless it crashes.
func (m *model) settle(i int, err error) {
	outdated := errors.Is(err, task.ErrOutdated)
	if !outdated && !connect.IsRetriable(err) {
		m.Must(err)
	}
	if outdated || m.IntN(15) == 0 {
		m.runners[i].stop()
		m.runners[i] = nil
	}
}

func (m *model) fault(running int) func(commit func() error) error {
	return func(commit func() error) error {
		switch other := (running + 1) % len(m.runners); m.IntN(8) {
		case 0:
			m.late = append(m.late, commit)
			return table.ErrUnknownOutcome
		case 1:
			m.land(commit)
			return table.ErrUnknownOutcome
		case 2:
			m.interfere()
		case 3, 4:
			if m.runners[other] != nil {
				m.settle(other, m.runners[other].commit())
			}
		}
		return commit()
	}
}

func (m *model) land(commit func() error) {
	if err := commit(); !errors.Is(err, table.ErrConflict) {
		m.Must(err)
	}
}

func (m *model) interfere() {
	switch t, dice := m.Load(), m.IntN(3); {
	case len(m.late) > 0:
		m.land(m.late[0])
		m.late = m.late[1:]
	case t == nil || t.Head(table.Main) == nil:
	case dice == 0:
		m.Compact()
	case dice == 1 && m.expires:
		m.Expire()
	default:
		_, err := upkeep.Run(m.Context(), t, upkeep.Options{Merge: true})
		m.Must(err)
	}
}

func (m *model) check() {
	m.open(m.Perm(len(m.partitions))...).catchUp().stop()
	var want []string
	for id, row := range m.want {
		want = append(want, fmt.Sprint(id, ",", row["v"], ",", row["big"]))
	}
	slices.Sort(want)
	m.Has("id,v,big", want...)
	m.hasRejected()
}
