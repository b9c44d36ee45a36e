package reassign

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

// The interval between two polls of the moves doubles from movePollMin to movePollMax.
const (
	movePollMin = 50 * time.Millisecond
	movePollMax = time.Second
)

// Wait shows the progress of the moves in scope until none is left. Like the moves, it survives the
// loss of the controller or of any broker. known holds the moves that existed at the start.
func (m *Client) Wait(ctx context.Context, known []admin.Move, inScope func(admin.Move) bool) error {
	bar := newMoveProgress(m.Env.NewProgressBar())
	defer bar.Clear()
	for _, mv := range known {
		bar.bytes[mv.String()] = mv.Bytes
	}
	failing := false
	for pause := movePollMin; ; pause = min(2*pause, movePollMax) {
		asked := time.Now()
		moves, err := m.List(ctx, inScope)
		// A long list is work for the controller, so it is requested less often.
		rest := max(pause, min(4*time.Since(asked), progressLineEvery))
		switch {
		case err == nil && len(moves) == 0:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return err
		case err == nil:
			admin.MeasureMoves(ctx, m.Kafka, moves)
			bar.update(time.Now(), moves)
		case !failing:
			bar.Note("the controller did not respond; retrying (%v)", err)
		}
		if failing = err != nil; failing {
			m.Kafka.ForceMetadataRefresh()
			rest = pause
		}
		if !kclient.Sleep(ctx, rest) {
			return ctx.Err()
		}
	}
}

// placed reports whether a partition has the replicas that a command asked for.
type placed func(topic string, partition int32, replicas []int32) bool

// verify checks that the finished moves reached their goal, since another client may have cancelled
// them. A broker's metadata lags behind the controller's, so it retries for up to --timeout.
func (m *Client) verify(ctx context.Context, reached placed) error {
	for deadline := time.Now().Add(m.Timeout); ; {
		topics, err := m.Topics(ctx)
		var missed []admin.Move
		for _, t := range topics {
			for _, p := range t.Partitions {
				if !reached(admin.TopicName(t), p.Partition, p.Replicas) {
					missed = append(missed, admin.Move{Topic: admin.TopicName(t), Partition: p.Partition})
				}
			}
		}
		if len(missed) > 0 {
			err = fmt.Errorf("partitions that do not have the requested replicas, because they are new or their moves were cancelled: %s; run the command again", prose.FirstNames(missed))
		}
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if !kclient.Sleep(ctx, 2*movePollMin) {
			return ctx.Err()
		}
	}
}

// Topics returns fresh metadata of all topics.
func (m *Client) Topics(ctx context.Context) (topics []kmsg.MetadataResponseTopic, err error) {
	err = m.Request(ctx, func(ctx context.Context, _ *kadm.Client) error {
		topics, err = admin.FetchTopics(ctx, m.Kafka, nil)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}
	return topics, nil
}
