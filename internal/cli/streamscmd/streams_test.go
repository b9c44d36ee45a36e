package streamscmd

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// laggingBroker still knows a topic for a number of requests.
type laggingBroker struct{ stale int }

func (b *laggingBroker) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	var topic kmsg.MetadataResponseTopic
	if b.stale--; b.stale < 0 {
		topic.ErrorCode = kerr.UnknownTopicOrPartition.Code
	}
	return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{topic}}, nil
}

func TestStreamsResetWaitsForABrokerThatLags(t *testing.T) {
	b := &laggingBroker{stale: 2}
	if awaitDeletion(t.Context(), b, "shop-streams-manifest"); b.stale != -1 {
		t.Errorf("returned after %d requests, want 3", 2-b.stale)
	}
}
