package slips

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// exposure is how long a node runs on an empty directory before the operator notices.
const exposure = 6 * time.Second

// slip is a mistake or a mishap. It begins on a settled cluster, and is followed by repair.
type slip struct {
	name   string
	commit func(*operator, context.Context) error
	fits   func(layout) bool // nil for every layout
}

var allSlips = []slip{
	{name: "restore", commit: (*operator).restoreNode},
	{name: "wipe", commit: (*operator).wipe},
	{name: "unmount", commit: (*operator).unmount},
	{name: "away", commit: (*operator).keepAway},
	{name: "restore-metadata", commit: (*operator).restoreMetadata, fits: layout.dedicated},
	{name: "recover-quorum", commit: (*operator).recoverQuorum, fits: layout.severalVoters},
}

// drawSlips returns the schedule, which is empty if none of Config.Only fits the layout.
func (o *operator) drawSlips() ([]slip, error) {
	for _, name := range o.Only {
		if !slices.ContainsFunc(allSlips, func(s slip) bool { return s.name == name }) {
			return nil, fmt.Errorf("there is no slip %q; test/harness/slips/doc.go lists them", name)
		}
	}
	possible := slices.DeleteFunc(slices.Clone(allSlips), func(s slip) bool {
		return s.fits != nil && !s.fits(o.layout) || len(o.Only) > 0 && !slices.Contains(o.Only, s.name)
	})
	var schedule []slip
	for len(possible) > 0 && len(schedule) < slipsPerSeed {
		schedule = append(schedule, pick(o.rng, possible))
	}
	return schedule, nil
}

// replaceable returns a node whose metadata others have too. The founder of a grown cluster comes up
// more often, because its settings would let it found another.
func (o *operator) replaceable() int32 {
	switch {
	case o.layout.grown && o.rng.IntN(2) == 0:
		return o.layout.voters[0]
	case !o.layout.severalVoters():
		return pick(o.rng, brokers)
	}
	return pick(o.rng, o.layout.nodes())
}

// someDirs returns all data directories of a node, or one.
func (o *operator) someDirs(node int32) []directory {
	dirs := o.directories(node)
	if o.rng.IntN(2) == 0 {
		return []directory{pick(o.rng, dirs)}
	}
	return dirs
}

// restoreNode brings a broker or one of several voters back from a copy that was taken during a
// transaction, and is older than delete.retention.ms.
func (o *operator) restoreNode(ctx context.Context) error {
	node := o.replaceable()
	var old backup
	err := o.outliveRetention(ctx, func() (err error) {
		old, err = o.backUp(ctx, []int32{node}, o.someDirs(node))
		return err
	})
	if err != nil {
		return err
	}
	if err := o.changeAndHalt(ctx, node); err != nil {
		return err
	}
	if err := o.tamper(func() error { return o.restore(old) }); err != nil {
		return err
	}
	if _, restored := old[o.metadataDir(node)]; !restored || !slices.Contains(o.layout.voters, node) {
		return nil
	}
	// A voter exits if the leader remembers that it had more entries.
	if err := o.Machines.Start(node, o.settings(node)); err != nil {
		return err
	}
	for began := time.Now(); time.Since(began) < exposure; time.Sleep(pollInterval) {
		if !o.Machines.Runs(node) {
			return o.replaceMetadata(node)
		}
	}
	return nil
}

// restoreMetadata brings all controllers back from old copies, under brokers that may keep running.
func (o *operator) restoreMetadata(ctx context.Context) error {
	old, err := o.backUp(ctx, o.layout.voters, o.directories(o.layout.voters...))
	if err != nil {
		return err
	}
	if err := o.makeChanges(ctx); err != nil {
		return err
	}
	if err := o.halt(pick(o.rng, [][]int32{o.layout.voters, o.layout.nodes()})...); err != nil {
		return err
	}
	o.metadataGoesBack()
	return o.tamper(func() error { return o.restore(old) })
}

// wipe empties directories of a node, and starts it with unchanged settings. The founder of a grown
// cluster is then started with --join, as the manual says.
func (o *operator) wipe(ctx context.Context) error {
	node := o.replaceable()
	if err := o.changeAndHalt(ctx, node); err != nil {
		return err
	}
	if err := o.tamper(func() error { return o.empty(o.someDirs(node)) }); err != nil {
		return err
	}
	if !o.layout.grown || o.joins[node] {
		return nil
	}
	err := o.expose(ctx, node)
	o.joins[node] = true
	return err
}

// unmount starts a node on empty mount points, and then again with its disks. What the node wrote
// to the mount points is lost.
func (o *operator) unmount(ctx context.Context) error {
	node := pick(o.rng, o.layout.nodes())
	dirs := o.someDirs(node)
	if err := o.changeAndHalt(ctx, node); err != nil {
		return err
	}
	if err := o.tamper(func() error { return o.detach(dirs) }); err != nil {
		return err
	}
	if err := o.expose(ctx, node); err != nil {
		return err
	}
	return o.tamper(func() error { return o.attach(dirs) })
}

// expose runs a stopped node for a while, under writes, and stops it again. It may refuse to start.
func (o *operator) expose(ctx context.Context, node int32) error {
	o.Logf("operator: starts node %d with unchanged settings", node)
	if err := o.Machines.Start(node, o.settings(node)); err != nil {
		return err
	}
	time.Sleep(exposure)
	if err := o.checkClusterID(); err != nil {
		return err
	}
	o.write(ctx, o.someRecords())
	return errors.Join(o.halt(node), o.checkClusterID())
}

// keepAway stops a broker during a transaction, for longer than delete.retention.ms.
func (o *operator) keepAway(ctx context.Context) error {
	err := o.outliveRetention(ctx, func() error {
		if err := o.halt(pick(o.rng, brokers)); err != nil {
			return err
		}
		return o.settle(ctx)
	})
	if err != nil {
		return err
	}
	return o.makeChanges(ctx)
}

// recoverQuorum loses all voters but one, with their disks. The survivor may have missed changes.
func (o *operator) recoverQuorum(ctx context.Context) error {
	survivor := pick(o.rng, o.layout.voters)
	stale := o.rng.IntN(2) == 0
	if stale {
		if err := o.halt(survivor); err != nil {
			return err
		}
	}
	if err := o.makeChanges(ctx); err != nil {
		return err
	}
	lost := slices.DeleteFunc(slices.Clone(o.layout.voters), func(id int32) bool { return id == survivor })
	o.crash(o.layout.voters...)
	if err := o.halt(brokers...); err != nil {
		return err
	}
	if stale {
		o.metadataGoesBack()
	}
	if err := o.tamper(func() error { return o.empty(o.directories(lost...)) }); err != nil {
		return err
	}
	for _, id := range lost {
		o.joins[id] = true
	}
	o.Logf("operator: recovers the quorum on node %d", survivor)
	return o.Machines.RecoverQuorum(survivor, o.settings(survivor))
}

// changeAndHalt stops a node after some changes. If brokers are not voters, another broker may miss
// these changes, so that the node is the last in-sync replica of some partitions.
func (o *operator) changeAndHalt(ctx context.Context, node int32) error {
	if o.layout.dedicated() && o.rng.IntN(2) == 0 {
		if err := o.halt(pick(o.rng, without(brokers, map[int32]bool{node: true}))); err != nil {
			return err
		}
	}
	if err := o.makeChanges(ctx); err != nil {
		return err
	}
	err := o.halt(node)
	maps.Copy(o.absent, o.down)
	return err
}

func (o *operator) metadataGoesBack() {
	for _, id := range brokers {
		o.doubtful[id] = true
	}
	o.ledger.metadataGoesBack()
}

// halt stops nodes, cleanly or not, and keeps them down.
func (o *operator) halt(nodes ...int32) error {
	if o.rng.IntN(2) == 0 {
		o.crash(nodes...)
		return nil
	}
	// Brokers come last in a list of nodes, and need the controllers to shut down cleanly.
	for _, id := range slices.Backward(nodes) {
		o.Logf("operator: stops node %d", id)
		o.down[id] = true
		if err := o.Machines.Stop(id); err != nil {
			return err
		}
	}
	o.halted = time.Now()
	return nil
}

// crash ends nodes without warning, and keeps them down.
func (o *operator) crash(nodes ...int32) {
	for _, id := range nodes {
		o.Logf("operator: node %d crashes", id)
		o.down[id] = true
		o.Machines.Crash(id)
	}
	o.halted = time.Now()
}
