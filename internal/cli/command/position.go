package command

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/client/admin"
)

// ParseSelector parses TOPIC or TOPIC:PARTITION. A topic name cannot contain a colon.
func ParseSelector(arg string) (admin.TopicPartition, error) {
	topic, number, one := strings.Cut(arg, ":")
	n, err := strconv.ParseInt(number, 10, 32)
	switch {
	case topic == "" || one && (err != nil || n < 0):
		return admin.TopicPartition{}, Usagef("%s: write it as TOPIC or TOPIC:PARTITION", arg)
	case !one:
		n = admin.AllPartitions
	}
	return admin.TopicPartition{Topic: topic, Partition: int32(n)}, nil
}

// AddPositionFlag adds a flag whose value is for ParsePosition. meaning starts its help text.
func AddPositionFlag(cmd *cobra.Command, value *string, name, meaning string) {
	cmd.Flags().StringVar(value, name, "", meaning+": start, end, an offset, -N (before the end), or a time (2026-01-31T12:00, -15m)")
	CompleteChoices(cmd, name, "start", "end")
}

// ParsePosition parses a position as cat does, for a command that changes something: a time that is
// probably in the wrong unit is an error instead of a warning.
func ParsePosition(flag, text string, now time.Time) (admin.Position, error) {
	at, warning, err := admin.ParsePosition(flag, text, now)
	switch {
	case err != nil:
		return at, Usagef("%v", err)
	case warning != "":
		return at, Usagef("%s", warning)
	}
	return at, nil
}
