package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/base/settings"
)

func suggestion(err error) string {
	_, name, _ := strings.Cut(err.Error(), "did you mean ")
	return strings.TrimSuffix(name, "?")
}

func TestSuggestionsAreCounterpartsOrNone(t *testing.T) {
	for name, want := range map[string][2]string{ // for a broker, for a topic
		"max.request.size":          {"message.max.bytes", "max.message.bytes"},
		"max.partition.fetch.bytes": {"fetch.max.bytes", ""},
		"session.timeout.ms":        {"", ""},
		"fetch.min.bytes":           {"", ""},
		"MAX_MESSAGE_BYTES":         {"message.max.bytes", "max.message.bytes"},
		"Log.Segment.Bytes":         {"log.segment.bytes", "segment.bytes"},
		"fetch.max-bytes":           {"fetch.max.bytes", ""},
		"max.request.bytez":         {"", ""},
	} {
		if got := [2]string{suggestion(unknownBroker(name, brokerNames)), suggestion(unknownTopic(name, topicNames))}; got != want {
			t.Errorf("%s: suggested %q, want %q", name, got, want)
		}
	}
	if got := suggestion(unknown("group", "session.timeout.ms", groupNames)); got != "consumer.session.timeout.ms" {
		t.Errorf("suggested %q for a group", got)
	}
	for _, row := range slices.Concat(topicSettings, groupSettings) {
		if brokerByName[row.Name] != nil {
			continue
		}
		_, err := New([]settings.Entry{{Name: row.Name}})
		if got, want := suggestion(err), append(slices.Clone(row.Synonyms), "")[0]; got != want {
			t.Errorf("%s: suggested %q, want %q", row.Name, got, want)
		}
	}
	for client, broker := range clientCounterparts {
		if slices.Contains(brokerNames, client) || !slices.Contains(brokerNames, broker) {
			t.Errorf("%s -> %s is not a client's setting and its counterpart", client, broker)
		}
	}
}
