package wire

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// reasonBytesMax holds a member id and the 255 bytes that a client may give as its reason.
const reasonBytesMax = 512

// Rebalance is why and when a group last began to rebalance.
type Rebalance struct {
	Reason string
	TimeMs int64 // since 1970
}

// NewRebalance bounds a reason, which may quote a client, and makes it valid UTF-8.
func NewRebalance(reason string, timeMs int64) Rebalance {
	return Rebalance{ClipText(reason, reasonBytesMax), timeMs}
}

// ClipText returns at most limit bytes of a client's text as valid UTF-8. If it cuts the text, the
// result does not keep the rest in memory.
func ClipText(text string, limit int) string {
	if len(text) > limit {
		text = strings.Clone(text[:limit])
	}
	return strings.ToValidUTF8(text, "?")
}

// AskRebalances makes a ListGroups request ask for the last rebalance of each group.
func AskRebalances(request *kmsg.Tags) { request.Set(rebalanceTag, newExtension()) }

// RebalancesAsked reports whether a request asks for rebalances.
func RebalancesAsked(request *kmsg.Tags) bool {
	_, asked := openExtension(request, rebalanceTag)
	return asked
}

// Attach adds the rebalance to a group of a ListGroups response.
func (r Rebalance) Attach(group *kmsg.Tags) {
	group.Set(rebalanceTag, kbin.AppendCompactString(kbin.AppendInt64(newExtension(), r.TimeMs), r.Reason))
}

// AttachedRebalance returns the rebalance of a listed group, if it has one.
func AttachedRebalance(group *kmsg.Tags) (Rebalance, bool) {
	r, ok := openExtension(group, rebalanceTag)
	if !ok {
		return Rebalance{}, false
	}
	timeMs, reason := r.Int64(), r.CompactString()
	return NewRebalance(reason, timeMs), r.Ok() && timeMs > 0 && timeMs <= historyTimeMsMax
}
