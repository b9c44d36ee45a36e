package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrRemotePending means that the broker is downloading tiered records, and the fetch should be repeated.
var ErrRemotePending = fmt.Errorf("the broker is still downloading these records from remote storage: %w", kerr.RequestTimedOut)

// FetchError returns the error of the response to a fetch of one partition from an offset.
//
// While it downloads tiered records, Moldau responds with OFFSET_NOT_AVAILABLE. Apache Kafka responds
// with neither records nor an error, as it does for offsets that compaction has removed, so FetchError
// then asks where the leader's local log starts.
func FetchError(ctx context.Context, cl *kgo.Client, p Partition, offset int64, got *kmsg.FetchResponseTopicPartition) error {
	if got.ErrorCode == kerr.OffsetNotAvailable.Code {
		return ErrRemotePending
	}
	if got.ErrorCode != 0 || len(got.RecordBatches) > 0 || offset >= got.LastStableOffset {
		return kerr.ErrorForCode(got.ErrorCode)
	}
	starts, err := ListOffsets(ctx, cl, localLogStart, p)
	switch {
	case errors.Is(err, kerr.UnsupportedVersion): // the broker has no tiered storage
		return nil
	case err == nil && offset < starts[p]:
		return ErrRemotePending
	}
	return err
}
