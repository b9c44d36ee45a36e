package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// recordTimesTag is a tagged field of a partition in ListOffsets, from version 6 on, with which one
// node asks another for the timestamps of the records at some offsets. See docs/develop/format/peer.md.
const recordTimesTag = 10_020

// NoRecordTime is the timestamp of an offset that no record follows, or of a record that has none.
const NoRecordTime int64 = -1

// SetRecordTimes puts offsets into the tags of a request's partition, or their timestamps into
// those of a response's.
func SetRecordTimes(tags *kmsg.Tags, values []int64) {
	b := make([]byte, 0, 8*len(values))
	for _, v := range values {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	tags.Set(recordTimesTag, b)
}

// RecordTimes returns what SetRecordTimes has put into tags, if anything.
func RecordTimes(tags *kmsg.Tags) (values []int64) {
	tags.Each(func(tag uint32, b []byte) {
		for ; tag == recordTimesTag && len(b) >= 8; b = b[8:] {
			values = append(values, int64(binary.BigEndian.Uint64(b)))
		}
	})
	return values
}
