package recordcmd

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
)

// places parses --from and --until.
func (f *catFlags) places(now time.Time, warn func(string)) (from, until admin.Position, err error) {
	var warnings [2]string
	if from, warnings[0], err = admin.ParsePosition("--from", f.from, now); err == nil && f.untilGiven {
		until, warnings[1], err = admin.ParsePosition("--until", f.until, now)
	}
	if err != nil {
		return from, until, command.Usagef("%v", err)
	}
	if from.Kind == until.Kind && from.Kind != admin.BeforeEnd && until.Value < from.Value {
		return from, until, command.Usagef("--until %s is before --from %s", f.until, f.from)
	}
	if until.Kind == admin.AtTime && until.Value > now.UnixMilli() {
		warnings[1] = fmt.Sprintf("--until %s is in the future; cat stops at the current end and does not wait", f.until)
	}
	for _, warning := range warnings {
		if warning != "" {
			warn(warning)
		}
	}
	return from, until, nil
}

// warnFarPastEnd warns of an offset that was probably meant as a time.
func (c *consumer) warnFarPastEnd(flag string, at admin.Position) {
	var end int64
	for _, partitions := range c.ranges {
		for _, rr := range partitions {
			end = max(end, rr.end)
		}
	}
	if warning := at.FarPastEnd(flag, end); warning != "" {
		c.warn(warning)
	}
}
