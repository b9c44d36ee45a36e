package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

// disturb runs the cold reader or the move, if there is one, from the lead-in to the end.
func (s *sustain) disturb(ctx context.Context) error {
	topic, run := s.cold, s.readCold
	if s.moved != "" {
		topic, run = s.moved, s.moveAway
	}
	if topic == "" {
		return nil
	}
	meta, err := s.admin.Metadata(ctx, topic)
	if err := errors.Join(err, meta.Topics.Error()); err != nil {
		return err
	}
	leaderID := meta.Topics[topic].Partitions[0].Leader
	leader := slices.IndexFunc(meta.Brokers, func(b kadm.BrokerDetail) bool { return b.NodeID == leaderID })
	if leader < 0 {
		return fmt.Errorf("topic %s has no leader", topic)
	}
	if err := sleep(ctx, s.leadIn-s.now()); err != nil {
		return err
	}
	bytes, err := run(ctx, meta.Brokers, leader)
	if err == nil && bytes == 0 {
		err = fmt.Errorf("nothing of topic %s was transferred", topic)
	}
	s.step.Background = measure.Round(float64(bytes) / 1e6 / s.duration.Seconds())
	return err
}

func (s *sustain) readCold(ctx context.Context, brokers kadm.BrokerDetails, leader int) (bytes int64, err error) {
	w, err := s.dialWire(ctx, brokers[leader])
	if err != nil {
		return 0, err
	}
	t := newTail(w, s.cold, map[int32]int64{0: 0}, 1<<20, func(_ int32, batch []byte) { bytes += int64(len(batch)) })
	for s.now() < s.end() {
		if err := t.fetch(); err != nil {
			return bytes, fmt.Errorf("cold reader: %w", err)
		}
		due := s.leadIn + time.Duration(float64(bytes)/(s.coldMBs*1e6)*float64(time.Second))
		time.Sleep(min(due, s.end()) - s.now())
	}
	return bytes, nil
}

// moveAway starts a move, and returns the size of the new replica at the end of the step.
func (s *sustain) moveAway(ctx context.Context, brokers kadm.BrokerDetails, leader int) (int64, error) {
	if len(brokers) < 2 {
		return 0, errors.New("a move needs two brokers")
	}
	to := brokers[(leader+1)%len(brokers)].NodeID
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(s.moved, 0, []int32{to})
	responses, err := s.admin.AlterPartitionAssignments(ctx, req)
	if err := errors.Join(err, responses.Error()); err != nil {
		return 0, err
	}
	if err := sleep(ctx, s.end()-s.now()); err != nil {
		return 0, err
	}
	dirs, err := s.admin.DescribeBrokerLogDirs(ctx, to, kadm.TopicsSet{s.moved: {0: {}}})
	return dirs.Size(), err
}
