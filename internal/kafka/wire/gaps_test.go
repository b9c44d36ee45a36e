package wire

import (
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// FuzzGaps checks that whatever is read of a stored or a received value is read again once written.
func FuzzGaps(f *testing.F) {
	gap := Gap{Reason: GapDeleted, From: 1, To: 8, TimeMs: 5}
	var seeds kmsg.Tags
	AttachGaps(&seeds, []PartitionGap{{Topic: "t", Partition: 2, Gap: gap}})
	AttachUnstarted(&seeds, []ids.TopicPartition{{Topic: "t", Partition: 2}})
	LogStart{
		Offset:    8,
		Rejected:  []RejectedFetch{{Offset: 1, Start: 8, End: 13, AgeMs: 20}},
		Takeovers: []Takeover{{End: 10, AgeMs: 30}},
		Readers:   []ReaderStart{{Reader: 7, Offset: 13, LogStart: 8, AgeMs: 40}},
		Epochs:    []EpochEnd{{Epoch: 1, End: -1}, {Epoch: 0, End: 10}},
	}.Attach(&seeds)
	seeds.Each(func(_ uint32, value []byte) { f.Add(value) })
	f.Add([]byte(EncodeGaps([]Gap{gap})))
	f.Fuzz(func(t *testing.T, value []byte) {
		if gaps := DecodeGaps(string(value)); len(gaps) > GapsMax || !slices.Equal(DecodeGaps(EncodeGaps(gaps)), gaps) {
			t.Errorf("stored: %v", gaps)
		}
		var in, out kmsg.Tags
		in.Set(gapsTag, value)
		in.Set(logStartTag, value)
		gaps := AttachedGaps(&in)
		if AttachGaps(&out, gaps); !slices.Equal(AttachedGaps(&out), gaps) {
			t.Errorf("listed: %v", gaps)
		}
		in.Set(unstartedTag, value)
		unstarted := AttachedUnstarted(&in)
		if AttachUnstarted(&out, unstarted); !slices.Equal(AttachedUnstarted(&out), unstarted) {
			t.Errorf("unstarted: %v", unstarted)
		}
		if start, ok := AttachedLogStart(&in); ok {
			start.Attach(&out)
			if again, ok := AttachedLogStart(&out); !ok || !reflect.DeepEqual(again, start) {
				t.Errorf("%v became %v", start, again)
			}
		}
	})
}
