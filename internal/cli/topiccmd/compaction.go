package cli

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// compaction says what compaction does to a topic: what its configs say, for how far it is no client is told.
type compaction struct {
	Keeps      string `json:"keeps"`
	Cleaned    string `json:"cleaned_when"`
	Tombstones string `json:"tombstones"`
}

// compactionOf returns what applies to a topic with these configs, nil where it is not compacted.
func compactionOf(configs map[string]string) *compaction {
	policies := strings.Split(configs["cleanup.policy"], ",")
	if !slices.Contains(policies, "compact") {
		return nil
	}
	c := &compaction{Keeps: "the latest record of each key"}
	if slices.Contains(policies, "delete") {
		c.Keeps += ", until retention deletes it"
	}
	c.Cleaned = "more than " + configs["min.cleanable.dirty.ratio"] + " of the log is uncompacted"
	if least := millis(configs["min.compaction.lag.ms"]); least == forEver {
		c.Cleaned = "never, as min.compaction.lag.ms is unlimited"
	} else if least > 0 {
		c.Cleaned += fmt.Sprintf("; records younger than %v are not compacted", least)
	}
	if most := millis(configs["max.compaction.lag.ms"]); most > 0 && most != forEver {
		c.Cleaned += fmt.Sprintf("; at the latest %v after a record was written", most)
	}
	if stay := millis(configs["delete.retention.ms"]); stay == forEver {
		c.Tombstones = "are kept forever"
	} else {
		c.Tombstones = fmt.Sprintf("are kept for %v after the first compaction that sees them", stay)
	}
	return c
}

// forEver is a time that no Duration can express.
const forEver time.Duration = math.MaxInt64

// millis returns what a config in milliseconds says, 0 where there is none.
func millis(value string) time.Duration {
	ms, err := strconv.ParseInt(value, 10, 64)
	switch {
	case err != nil || ms < 0:
		return 0
	case ms > math.MaxInt64/int64(time.Millisecond):
		return forEver
	}
	return time.Duration(ms) * time.Millisecond
}
