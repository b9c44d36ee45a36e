package connecttest

import (
	"cmp"
	"fmt"

	"github.com/moldau/moldau/connect"
)

// checkAlterOffsets resets the offsets of the stopped sink. The plugin may refuse that; otherwise a
// new task must know no position.
func (r *sinkRun) checkAlterOffsets() error {
	connector := r.task(0, 1).Connector
	if err := call(r.ctx, "AlterOffsets", func() error { return r.plugin.AlterOffsets(r.ctx, &connector, nil) }); err != nil {
		return onlyViolation(err)
	}
	for _, p := range r.partitions {
		p.committed, p.durable = 0, 0
	}
	r.tasks = []*sinkTask{{partitions: r.partitions}}
	if err := cmp.Or(r.restart(r.tasks[0]), r.closeAll()); err != nil {
		return err
	}
	for _, p := range r.partitions {
		if p.next > 0 {
			return fmt.Errorf("after AlterOffsets has reset all offsets, Resume still returns %d for partition %d", p.next, p.Partition)
		}
	}
	return nil
}

// topics describes the one topic that the sink reads.
func (r *sinkRun) topics() map[string]connect.TopicInfo {
	return map[string]connect.TopicInfo{r.partitions[0].Topic: {ID: "Y29ubmVjdHRlc3QtMDAwMQ", Partitions: sinkPartitions}}
}
