package queuecmd

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

// topicWatchPause is the time between two looks at the ids of a queue's topics.
const topicWatchPause = 2 * time.Second

// A topicWatch notices that a topic of queue consume has been deleted or created again. franz-go
// never reads a topic under a new id, so the workers then need new clients.
type topicWatch struct {
	env    *command.Env
	topics []string
	ids    map[string][16]byte // zero while a topic does not exist; belongs to the caller of look

	mu struct {
		sync.Mutex
		unchanged context.Context
		changed   context.CancelFunc
	}
}

// untilChange returns a context that ends with ctx, or at the next change of a topic. Every call has
// the same ctx.
func (t *topicWatch) untilChange(ctx context.Context) context.Context {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.unchanged == nil || t.mu.unchanged.Err() != nil {
		t.mu.unchanged, t.mu.changed = context.WithCancel(ctx)
	}
	return t.mu.unchanged
}

// run looks at the topics until ctx ends. Errors are left to the workers, which get them too.
func (t *topicWatch) run(ctx context.Context, client *kgo.Client, timeout time.Duration) {
	for kclient.Sleep(ctx, topicWatchPause) {
		asking, cancel := context.WithTimeout(ctx, timeout)
		_ = t.look(asking, client)
		cancel()
	}
}

func (t *topicWatch) look(ctx context.Context, client *kgo.Client) error {
	topics, err := admin.FetchTopics(ctx, client, t.topics)
	for _, topic := range topics {
		name, id := admin.TopicName(topic), topic.TopicID
		if topic.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			id = [16]byte{}
		} else if topic.ErrorCode != 0 {
			continue
		}
		if before, known := t.ids[name]; known && before != id {
			t.change(name, id != [16]byte{})
		}
		t.ids[name] = id
	}
	return err
}

func (t *topicWatch) change(topic string, exists bool) {
	if exists {
		t.env.Warn(fmt.Sprintf("topic %q was deleted and created again; going on with the new one", topic))
	} else {
		t.env.Warn(fmt.Sprintf("topic %q was deleted; waiting for it to be created again", topic))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.changed != nil {
		t.mu.changed()
	}
}
