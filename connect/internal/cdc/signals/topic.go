package signals

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// fetchBytes bounds a fetch from the signal topic.
	fetchBytes = 1 << 20
	// pause is how long the signal topic is left alone after an error.
	pause = 10 * time.Second
)

// Config says where Debezium's signals come from.
type Config struct {
	// Table is SCHEMA.TABLE, or empty. The first three columns of a new row are the ID, type and data.
	Table string
	// Topic is empty, or is read by a client with the options Client.
	Topic  string
	Client []kgo.Opt
}

// A Subscription reads the signal topic, if there is one. The topic is small, and is read from its
// start, so that one that was deleted and created again needs nothing but a new client.
type Subscription struct {
	Config
	// Key is that of the records which are for this connector: its topic prefix.
	Key    string
	Logger *slog.Logger

	client   *kgo.Client // nil while the topic is not read
	failedAt time.Time
	logged   string // the last error
}

// Poll follows the signals that have been fetched and are after a position, which it advances. It does not wait.
func (s *Subscription) Poll(at *Position, follow func(Message) error) (err error) {
	if s.Topic == "" || time.Since(s.failedAt) < pause {
		return nil
	}
	if s.client == nil {
		options := append(slices.Clip(s.Client), kgo.ConsumeTopics(s.Topic), kgo.FetchMaxBytes(fetchBytes),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepRetryableFetchErrors())
		if s.client, err = kgo.NewClient(options...); err != nil {
			return err
		}
	}
	var noWait context.Context
	fetches := s.client.PollFetches(noWait)
	for _, fetch := range fetches {
		for _, topic := range fetch.Topics {
			if err := s.deliver(topic, at, follow); err != nil {
				return err
			}
		}
	}
	if err := fetches.Err(); err != nil {
		if err.Error() != s.logged {
			s.Logger.Warn("the signal topic cannot be read; retrying", "topic", s.Topic, "error", err)
		}
		s.Close()
		s.failedAt, s.logged = time.Now(), err.Error()
	}
	return nil
}

func (s *Subscription) deliver(topic kgo.FetchTopic, at *Position, follow func(Message) error) error {
	for _, r := range topic.Records() {
		var isNew bool
		*at, isNew = at.Pass(fmt.Sprintf("%s %x", topic.Topic, topic.TopicID), r.Partition, r.Offset)
		if !isNew || string(r.Key) != s.Key {
			continue
		}
		var signal struct {
			Type string
			Data json.RawMessage
		}
		id := fmt.Sprintf("%s/%d@%d", r.Topic, r.Partition, r.Offset)
		if err := json.Unmarshal(r.Value, &signal); err != nil {
			s.Logger.Error("a signal is refused", "id", id, "error", err)
		} else if err := follow(Message{ID: id, Type: signal.Type, Data: string(signal.Data)}); err != nil {
			return err
		}
	}
	return nil
}

// Close closes the client, if there is one.
func (s *Subscription) Close() {
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}
