package command

import (
	"strings"
	"time"
)

// clockSkewMax is how far a restore point may be ahead of this machine's clock.
const clockSkewMax = time.Minute

// ParseRestoreTime parses the value of --at. It returns the zero time, which selects the newest restore
// point, for "". A time in the future is refused: it would select the newest too, and usually has the wrong zone.
func ParseRestoreTime(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	position, err := ParsePosition("--at", "@"+strings.TrimPrefix(text, "@"), now)
	if err != nil {
		return time.Time{}, err
	}
	at := time.UnixMilli(position.Value).UTC()
	if at.After(now.Add(clockSkewMax)) {
		return time.Time{}, Advisedf("--at %s is %s, which is in the future; a time without a zone is local, so add Z for UTC", text, at.Format(time.RFC3339))
	}
	return at, nil
}
