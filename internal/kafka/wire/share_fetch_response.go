package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// AppendShareFetchResponse encodes versions 1 and 2 as kmsg does, except for the records. For those
// of each partition, in order, it calls records, which appends their length with
// AppendRecordsLength and notes where the bytes belong.
func AppendShareFetchResponse(dst []byte, r *kmsg.ShareFetchResponse, records func(dst []byte, topic, partition int) []byte) []byte {
	dst = kbin.AppendInt16(kbin.AppendInt32(dst, r.ThrottleMillis), r.ErrorCode)
	dst = kbin.AppendInt32(kbin.AppendCompactNullableString(dst, r.ErrorMessage), r.AcquisitionLockTimeoutMillis)
	dst = kbin.AppendCompactArrayLen(dst, len(r.Topics))
	for i := range r.Topics {
		t := &r.Topics[i]
		dst = kbin.AppendCompactArrayLen(kbin.AppendUuid(dst, t.TopicID), len(t.Partitions))
		for j := range t.Partitions {
			p := &t.Partitions[j]
			dst = kbin.AppendCompactNullableString(kbin.AppendInt16(kbin.AppendInt32(dst, p.Partition), p.ErrorCode), p.ErrorMessage)
			dst = kbin.AppendCompactNullableString(kbin.AppendInt16(dst, p.AcknowledgeErrorCode), p.AcknowledgeErrorMessage)
			dst = AppendNoTags(kbin.AppendInt32(kbin.AppendInt32(dst, p.CurrentLeader.LeaderID), p.CurrentLeader.LeaderEpoch))
			dst = kbin.AppendCompactArrayLen(records(dst, i, j), len(p.AcquiredRecords))
			for _, a := range p.AcquiredRecords {
				dst = AppendNoTags(kbin.AppendInt16(kbin.AppendInt64(kbin.AppendInt64(dst, a.FirstOffset), a.LastOffset), a.DeliveryCount))
			}
			dst = AppendNoTags(dst)
		}
		dst = AppendNoTags(dst)
	}
	dst = kbin.AppendCompactArrayLen(dst, len(r.NodeEndpoints))
	for _, n := range r.NodeEndpoints {
		dst = kbin.AppendInt32(kbin.AppendCompactString(kbin.AppendInt32(dst, n.NodeID), n.Host), n.Port)
		dst = AppendNoTags(kbin.AppendCompactNullableString(dst, n.Rack))
	}
	return AppendNoTags(dst)
}

// AppendRecordsLength appends the length of the records of a partition in a ShareFetch response.
func AppendRecordsLength(dst []byte, bytes int) []byte {
	return kbin.AppendUvarint(dst, uint32(bytes)+1)
}
