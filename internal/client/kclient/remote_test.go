package kclient

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// localStart is a leader with this response to every ListOffsets.
type localStart kmsg.ListOffsetsResponseTopicPartition

func (l localStart) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	partitions := []kmsg.ListOffsetsResponseTopicPartition{kmsg.ListOffsetsResponseTopicPartition(l)}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: partitions}}}, nil
}

func TestEmptyResponseIsAGapOnlyInTheLocalLog(t *testing.T) {
	for name, c := range map[string]struct {
		leader localStart
		want   error
	}{
		"compacted":           {localStart{Offset: 5}, nil},
		"tiered":              {localStart{Offset: 6}, ErrRemotePending},
		"a broker of old":     {localStart{ErrorCode: kerr.UnsupportedVersion.Code}, nil},
		"a leader that moved": {localStart{ErrorCode: kerr.NotLeaderForPartition.Code}, kerr.NotLeaderForPartition},
	} {
		f := Split(&kmsg.FetchResponseTopicPartition{HighWatermark: 10}, false, true)
		if f.ConfirmEmpty(t.Context(), c.leader, "t", 0, 5); !errors.Is(f.Err, c.want) {
			t.Errorf("%s: got %v, want %v", name, f.Err, c.want)
		}
	}
}
