package admin

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
)

// Retention has the configs that are in effect for a topic, of which it reads those that decide
// when records are deleted.
type Retention map[string]string

// Tiered reports whether the topic has records in a bucket.
func (r Retention) Tiered() bool { return IsTrue(new(r[TieredConfig])) }

func (r Retention) hasPolicy(policy string) bool {
	return strings.Contains(strings.ToLower(r["cleanup.policy"]), policy)
}

// limit returns a config by which a policy deletes records, or math.MaxInt64 if it deletes none.
func (r Retention) limit(policy, name string) int64 {
	n, err := strconv.ParseInt(strings.TrimSpace(r[name]), 10, 64)
	if err != nil || n < 0 || !r.hasPolicy(policy) {
		return math.MaxInt64
	}
	return n
}

// Losses says which records r keeps and after deletes.
func (r Retention) Losses(after Retention) (losses []string) {
	shorter := func(policy, name, format string, text func(int64) string) {
		if n := after.limit(policy, name); n < r.limit(policy, name) {
			losses = append(losses, fmt.Sprintf("%s=%d deletes "+format, name, n, text(n)))
		}
	}
	if r.Tiered() && !after.Tiered() {
		losses = append(losses, "turning tiered storage off deletes the records in the bucket")
	}
	if r.hasPolicy("compact") {
		shorter("compact", "delete.retention.ms", "tombstones after %s", millisText)
		shorter("compact", "min.compaction.lag.ms", "the earlier records of a key after %s", millisText)
	} else if after.hasPolicy("compact") {
		losses = append(losses, "compaction deletes every record without a key, and all but the last of each key")
	}
	shorter("delete", "retention.ms", "the records older than %s", millisText)
	shorter("delete", "retention.bytes", "all but the last %s of each partition", prose.Bytes)
	return losses
}

func millisText(ms int64) string {
	return prose.Duration(time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
}
