package cli

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/internal/admin"
)

// places parses --from and --until.
func (f *catFlags) places(now time.Time, warn func(string)) (from, until admin.Position, err error) {
	var warnings [2]string
	if from, warnings[0], err = admin.ParsePosition("--from", f.from, now); err == nil && f.untilGiven {
		until, warnings[1], err = admin.ParsePosition("--until", f.until, now)
	}
	if err != nil {
		return from, until, usagef("%v", err)
	}
	if from.Kind == until.Kind && from.Kind != admin.BeforeEnd && until.Value < from.Value {
		return from, until, usagef("--until %s is before --from %s", f.until, f.from)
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
