package whole

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/sim/machine"
	"github.com/moldau/moldau/test/harness/slips"
)

// RunSlips plays the operator's slips of a seed, in a bubble. It returns the last events too.
func RunSlips(seed uint64, only []string, loud bool) (outcome slips.Outcome, events string, err error) {
	w := newMachines(seed, loud)
	w.addNodes(slips.Nodes)
	w.delay = time.Millisecond
	w.calm()
	m := operated{world: w, powerCuts: rand.New(rand.NewPCG(seed, 3)).IntN(2) == 0}
	outcome, err = slips.Run(context.Background(), seed, slips.Config{
		Machines:  m,
		Addresses: func(id int32) (string, string) { return m.node(id).address(), m.node(id).control() },
		Disk:      func(id int32) (vfs.FS, string) { return m.disk(m.node(id)), dataDir },
		Options:   w.clientOptions(w.readers),
		Only:      only,
		Logf:      w.trace.add,
	})
	if err != nil {
		w.failf("%w", err)
	}
	events = w.trace.String()
	w.close()
	return outcome, events, w.failure()
}

// operated implements slips.Machines.
type operated struct {
	*world
	powerCuts bool // a crash loses what was not synced, and so every write is
}

func (m operated) node(id int32) *node { return m.nodes[id-1] }

func (m operated) entries(lines []string) []settings.Entry {
	if m.powerCuts {
		lines = append(slices.Clone(lines), "log.ack.durability=fsync")
	}
	return parseSettings(lines)
}

func (m operated) Start(id int32, settings []string) error {
	n := m.node(id)
	m.mu.Lock()
	n.settings = m.entries(settings)
	m.mu.Unlock()
	m.start(n)
	return nil
}

func (m operated) Runs(id int32) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.node(id).life != nil
}

func (m operated) Stop(id int32) error {
	n := m.node(id)
	if !m.serves(n) { // a signal ends a start at once
		m.kill(n)
	}
	m.stopInOrder(n)
	return m.awaitExit(n)
}

func (m operated) Crash(id int32) {
	if m.powerCuts {
		m.cutPower(m.node(id))
	} else {
		m.kill(m.node(id))
	}
	if err := m.awaitExit(m.node(id)); err != nil {
		m.failf("%w", err)
	}
}

func (m operated) awaitExit(n *node) error {
	m.mu.Lock()
	last := n.life
	if last == nil {
		last = n.before
	}
	m.mu.Unlock()
	select {
	case <-last.over:
		return nil
	case <-time.After(recoveryMax):
		return fmt.Errorf("%s does not stop within %v", n.host, recoveryMax)
	}
}

func (m operated) Isolate(id int32) (reconnect func() error, err error) {
	host := m.node(id).host
	for _, other := range m.hosts() {
		if other != host {
			m.net.Cut(host, other)
			m.net.Cut(other, host)
		}
	}
	return func() error {
		m.calm()
		return nil
	}, nil
}

func (m operated) RecoverQuorum(id int32, settings []string) error {
	cfg, err := config.New(m.entries(settings), nil)
	if err != nil {
		return err
	}
	n := m.node(id)
	process := m.net.Start(n.host)
	defer process.Kill()
	deps := broker.Deps{FS: machine.Disk{FS: m.disk(n)}, Listen: process.Listen, Dial: process.Dial, Logger: m.trace.logger(n.host)}
	return broker.RecoverQuorum(context.Background(), cfg, deps, func(broker.Survivor) error { return nil })
}
