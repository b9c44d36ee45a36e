package command

import (
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// clockSkewMax is how far a restore point may be ahead of this machine's clock.
const clockSkewMax = time.Minute

// RestoreTimeFlag parses the value of --at. Without the flag it returns the zero time, which selects the newest
// restore point. It refuses an empty value, which is what a script's unset variable gives.
func RestoreTimeFlag(cmd *cobra.Command, value string) (time.Time, error) {
	switch {
	case !cmd.Flags().Changed("at"):
		return time.Time{}, nil
	case value == "":
		return time.Time{}, Usagef("--at is empty; give a time, or leave the flag out")
	}
	return ParseRestoreTime(value, time.Now())
}

// ParseRestoreTime refuses a time in the future: it would select the newest point, and usually has the wrong zone.
func ParseRestoreTime(text string, now time.Time) (time.Time, error) {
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
