package kclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RemoteTimeout is how long a reader without a timeout of its own waits for remote storage.
const RemoteTimeout = 30 * time.Second

// ErrRemotePending is the error of a fetch of tiered records that the broker has not downloaded
// yet. The download continues, so the fetch should be repeated.
var ErrRemotePending = fmt.Errorf("the broker is still downloading these records from remote storage: %w",
	kerr.RequestTimedOut)

// IsRemotePending reports whether err wraps ErrRemotePending.
func IsRemotePending(err error) bool { return errors.Is(err, ErrRemotePending) }

// fetchError returns the error for the code of a partition in a fetch response. A Moldau leader
// responds with OFFSET_NOT_AVAILABLE only while it downloads records.
func fetchError(code int16) error {
	if code == kerr.OffsetNotAvailable.Code {
		return ErrRemotePending
	}
	return kerr.ErrorForCode(code)
}

// ConfirmEmpty must be called before the Reach of an exhaustive fetch from offset is trusted.
// Apache Kafka responds without records or an error if a read from remote storage takes too long,
// which looks like offsets that compaction has removed. For such a response ConfirmEmpty asks the
// leader where its local log starts, and sets f.Err if the offset is below that.
func (f *Fetched) ConfirmEmpty(ctx context.Context, leader kmsg.Requestor, topic string, partition int32, offset int64) {
	if f.Err != nil || len(f.Batches) > 0 || f.Reach <= offset {
		return
	}
	localStart, err := listOffset(ctx, leader, topic, partition, earliestLocalOffset)
	switch {
	case errors.Is(err, kerr.UnsupportedVersion): // the broker has no tiered storage
	case err != nil:
		f.Err = err
	case offset < localStart:
		f.Err = ErrRemotePending
	}
}

// listOffset asks a leader for the offset of a timestamp.
func listOffset(ctx context.Context, leader kmsg.Requestor, topic string, partition int32, timestamp int64) (int64, error) {
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = partition
	p.Timestamp = timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, kerr.UnknownTopicOrPartition
	}
	found := resp.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}
