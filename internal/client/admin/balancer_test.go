package admin

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestProgressOfAMove(t *testing.T) {
	holding := func(size int64) kadm.DescribedLogDirs {
		return kadm.DescribedLogDirs{"/data": {Topics: kadm.DescribedLogDirTopics{"t": {0: {Topic: "t", Size: size}}}}}
	}
	dirs := kadm.DescribedAllLogDirs{1: holding(1000), 2: holding(30)}
	for tiered, want := range map[bool]int64{false: 1000, true: 100} {
		m := Move{Topic: "t", From: []int32{1}, To: []int32{2, 3}, Bytes: 200, tiered: tiered}
		setSizes(&m, dirs)
		if m.Bytes != 2*want || m.BytesLeft != 2*want-30 {
			t.Errorf("tiered is %v: %d of %d bytes are left", tiered, m.BytesLeft, m.Bytes)
		}
	}
}
