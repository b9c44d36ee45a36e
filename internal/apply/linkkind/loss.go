package linkkind

import (
	"strconv"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// lossOf says which copied records a new definition can delete, or returns "". The source's configs
// are not known here, so a config that comes to follow them, or ceases to, counts as a loss.
func lossOf(before, after linkapi.Spec) string {
	switch {
	case before.OwnRetention && !after.OwnRetention:
		return "the records of its topics that the source has already deleted"
	case !before.OwnRetention && after.OwnRetention:
		if after.TopicConfigs["retention.ms"] != "-1" || after.TopicConfigs["retention.bytes"] != "-1" {
			return "the records of its topics that are beyond their retention here"
		}
	}
	names := []string{"cleanup.policy", "remote.storage.enable"}
	if after.OwnRetention {
		names = append(names, "retention.ms", "retention.bytes")
	}
	for _, name := range names {
		if from, to := valueOf(before, name), valueOf(after, name); from != to && !keepsMore(from, to) {
			return "the records of its topics that the new " + name + " does not keep"
		}
	}
	return ""
}

// valueOf returns the value that a link gives a topic config, or else where it comes from. The
// others that matter here never follow the source.
func valueOf(s linkapi.Spec, name string) string {
	if value, set := s.TopicConfigs[name]; set {
		return value
	}
	if followed, err := s.Configs.Compile(); name == "cleanup.policy" && err == nil && followed.Match(name) {
		return "the source's"
	}
	return "the topic's"
}

func keepsMore(from, to string) bool {
	before, fromErr := strconv.ParseInt(from, 10, 64)
	after, toErr := strconv.ParseInt(to, 10, 64)
	return to == "-1" || to == "true" || fromErr == nil && toErr == nil && before >= 0 && after > before
}
