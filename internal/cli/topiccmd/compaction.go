package topiccmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/cli/configcmd"
)

// compaction describes how a topic is compacted, according to its configs. Brokers do not report
// the progress of compaction to clients.
type compaction struct {
	Keeps      string `json:"keeps"`
	Cleaned    string `json:"cleaned_when"`
	Tombstones string `json:"tombstones"`
}

// compactionOf describes the compaction of a topic with these configs, or returns nil if it is not
// compacted.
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
	if least := configcmd.Millis(configs["min.compaction.lag.ms"]); least == configcmd.Forever {
		c.Cleaned = "never, as min.compaction.lag.ms is unlimited"
	} else if least > 0 {
		c.Cleaned += fmt.Sprintf("; records younger than %v are not compacted", least)
	}
	if most := configcmd.Millis(configs["max.compaction.lag.ms"]); most > 0 && most != configcmd.Forever {
		c.Cleaned += fmt.Sprintf("; at the latest %v after a record was written", most)
	}
	if stay := configcmd.Millis(configs["delete.retention.ms"]); stay == configcmd.Forever {
		c.Tombstones = "are kept forever"
	} else {
		c.Tombstones = fmt.Sprintf("are kept for %v after the first compaction that sees them", stay)
	}
	return c
}
