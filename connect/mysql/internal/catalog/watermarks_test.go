package catalog

import "testing"

func TestOnlyCheckpointsCountAsCommitted(t *testing.T) {
	events := [][]string{
		{"b.000129", "534", "Binlog_checkpoint", "1", "569"},
		{"b.000129", "569", "Gtid", "1", "611"},
		{"b.000129", "611", "Binlog_checkpoint", "1", "646"},
	}
	if got := pastCheckpoints(534, events); got != 569 {
		t.Errorf("after a checkpoint: got %d", got)
	}
	if got := pastCheckpoints(569, events[1:]); got != 569 {
		t.Errorf("before a transaction: got %d", got)
	}
}
