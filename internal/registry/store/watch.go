package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/registry/state"
)

// watchInterval is how often an instance checks its topic.
const watchInterval = 5 * time.Second

// Problem returns why the instance does not follow its topic, or nil. Brokers that cannot be reached are
// no problem of the instance: it serves what it has.
func (s *Store) Problem() error {
	if lost := s.lost.Load(); lost != nil {
		return *lost
	}
	if problem := s.problem.Load(); problem != nil {
		return *problem
	}
	return nil
}

// SinceCurrent returns how long ago the instance last knew that it had read the whole topic.
func (s *Store) SinceCurrent() time.Duration { return time.Since(*s.current.Load()) }

func (s *Store) watch() {
	for s.lost.Load() == nil && kclient.Sleep(s.ctx, watchInterval) {
		err := s.inspect()
		if old := s.problem.Swap(&err); err != nil && s.ctx.Err() == nil && (old == nil || *old == nil) {
			s.topic.Logger.Error("the registry does not follow its topic", "topic", s.topic.Name, "err", err)
		}
	}
}

func (s *Store) inspect() error {
	ctx, cancel := context.WithTimeout(s.ctx, catchUpTimeout)
	defer cancel()
	switch err := s.checkIdentity(ctx); {
	case errors.Is(err, errMissing), errors.Is(err, kerr.TopicAuthorizationFailed):
		return err
	case err != nil: // no broker has answered, or checkIdentity has recorded a loss
		return nil
	}
	s.noteStart(ctx)
	return cmp.Or(s.checkPolicy(ctx), s.CatchUp(s.ctx))
}

// checkPolicy passes if the policy cannot be read.
func (s *Store) checkPolicy(ctx context.Context) error {
	described, _ := kadm.NewClient(s.admin).DescribeTopicConfigs(ctx, s.topic.Name)
	topic, _ := described.On(s.topic.Name, nil)
	for _, c := range topic.Configs {
		if c.Key == "cleanup.policy" && c.MaybeValue() != "compact" {
			return fmt.Errorf("topic %q has cleanup.policy=%s, which deletes schemas; set cleanup.policy=compact", s.topic.Name, c.MaybeValue())
		}
	}
	return nil
}

// noteStart reports records that retention or a request has deleted. Compaction leaves the start as it is.
func (s *Store) noteStart(ctx context.Context) {
	starts, _ := kadm.NewClient(s.admin).ListStartOffsets(ctx, s.topic.Name)
	if start, ok := starts.Lookup(s.topic.Name, 0); ok && start.Err == nil && start.Offset > s.start.Load() {
		s.start.Store(start.Offset)
		s.topic.Logger.Error("the first records of the registry's topic were deleted; instances that were running then still have their schemas, and GET /schemas exports them",
			"topic", s.topic.Name, "start", start.Offset)
	}
}

// StartOffset returns how many records were deleted from the start of the topic.
func (s *Store) StartOffset() int { return int(s.start.Load()) }

var errMissing = errors.New("does not exist")

// topicID asks a broker, because the client's cache would hide a new topic of the same name.
func (s *Store) topicID(ctx context.Context, name string) (id [16]byte, _ error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	resp, err := req.RequestWith(ctx, s.admin)
	if err != nil {
		return id, err
	}
	if len(resp.Topics) != 1 || resp.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return id, fmt.Errorf("topic %q %w; %s", name, errMissing, lossAdvice)
	}
	return resp.Topics[0].TopicID, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

const lossAdvice = "this instance may have the last copy of the schemas: save GET /schemas?deleted=true&subjectPrefix=:*: " +
	"before you restart it, and import them afterwards"

// checkIdentity returns an error unless the topic is the one that the state was read from.
func (s *Store) checkIdentity(ctx context.Context) error {
	if lost := s.lost.Load(); lost != nil {
		return *lost
	}
	id, err := s.topicID(ctx, s.topic.Name)
	if err == nil && id != s.id {
		return s.lose("was deleted and created again")
	}
	return err
}

// lose ends all writes for good, because the state is no longer that of the topic.
func (s *Store) lose(how string) error {
	err := state.StoreFailed.Errorf("topic %q %s; %s", s.topic.Name, how, lossAdvice)
	if s.lost.CompareAndSwap(nil, &err) {
		s.topic.Logger.Error("the registry accepts no more changes", "err", err)
	}
	return err
}
