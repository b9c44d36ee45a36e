package cli

import (
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/client/admin"
)

// parseSelector reads TOPIC or TOPIC:PARTITION. No topic's name has a colon.
func parseSelector(arg string) (admin.TopicPartition, error) {
	topic, number, one := strings.Cut(arg, ":")
	n, err := strconv.ParseInt(number, 10, 32)
	switch {
	case topic == "" || one && (err != nil || n < 0):
		return admin.TopicPartition{}, usagef("%s: write it as TOPIC or TOPIC:PARTITION", arg)
	case !one:
		n = admin.AllPartitions
	}
	return admin.TopicPartition{Topic: topic, Partition: int32(n)}, nil
}

func addPositionFlag(cmd *cobra.Command, value *string, name, meaning string) {
	cmd.Flags().StringVar(value, name, "", meaning+": start, end, an offset, -N (before the end), or a time (2026-01-31T12:00, -15m)")
	completeChoices(cmd, name, "start", "end")
}

// parsePosition reads a position as cat does, for a command that changes something: a time that is
// probably in the wrong unit is an error, and not a warning.
func parsePosition(flag, text string, now time.Time) (admin.Position, error) {
	at, warning, err := admin.ParsePosition(flag, text, now)
	switch {
	case err != nil:
		return at, usagef("%v", err)
	case warning != "":
		return at, usagef("%s", warning)
	}
	return at, nil
}
