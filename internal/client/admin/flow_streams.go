package admin

import "strings"

// StreamsManifestSuffix follows the name of an application of Moldau's Streams library in the name
// of its manifest topic (docs/develop/format/streams-state.md).
const StreamsManifestSuffix = "-streams-manifest"

// streamsApps are the applications of Moldau's Streams library and of Kafka Streams. An application's
// group has its name. They are recognized by names alone, which needs no right to read any topic.
type streamsApps struct {
	names    map[string]bool
	byClient map[string]string // by the client ids of their producers, as far as members show them
}

func findStreamsApps(topics map[string]float64, groups []*Group) streamsApps {
	apps := streamsApps{names: map[string]bool{}, byClient: map[string]string{}}
	stopped := map[string]bool{} // groups without an assignor that would tell
	for _, g := range groups {
		switch {
		case g.Type == streamsGroup || g.Assignor == "stream" || g.Assignor == "moldau-streams":
			apps.names[g.Name] = true
			for _, m := range g.Members {
				apps.byClient[producerOfMember(m.ClientID)] = g.Name
			}
		case g.Type == classicGroup && g.Assignor == "":
			stopped[g.Name] = true
		}
	}
	for topic := range topics {
		if app, ok := strings.CutSuffix(topic, StreamsManifestSuffix); ok && app != "" {
			apps.names[app] = true
		}
	}
	var found []string
	for topic := range topics {
		if IsStreamsInternal(topic) {
			found = append(found, longestPrefix(topic, func(name string) bool { return stopped[name] || apps.names[name] }))
		}
	}
	for _, app := range found {
		apps.names[app] = true
	}
	delete(apps.names, "")
	return apps
}

// producerOfMember returns the client id of the producer beside a member. Moldau's library has one
// id for both.
func producerOfMember(clientID string) string {
	if thread, ok := strings.CutSuffix(clientID, "-consumer"); ok && strings.Contains(thread, "-StreamThread-") {
		return thread + "-producer"
	}
	return clientID
}

// IsStreamsInternal reports whether a topic is named like one that a Streams application creates.
func IsStreamsInternal(topic string) bool {
	return hasAnySuffix(topic, "-changelog", "-repartition", StreamsManifestSuffix, "-subscription-registration-topic", "-subscription-response-topic") ||
		strings.Contains(topic, "-KTABLE-FK-JOIN-SUBSCRIPTION-")
}

// ownerOfTopic returns the application of an internal topic, or "".
func (a streamsApps) ownerOfTopic(topic string) string {
	if !IsStreamsInternal(topic) {
		return ""
	}
	return longestPrefix(topic, a.has)
}

// ownerOfProducer returns the application of a producer, or "".
func (a streamsApps) ownerOfProducer(clientID string) string {
	switch {
	case a.names[clientID]:
		return clientID
	case a.byClient[clientID] == "" && strings.Contains(clientID, "-StreamThread-"):
		return longestPrefix(clientID, a.has)
	}
	return a.byClient[clientID]
}

func (a streamsApps) has(name string) bool { return a.names[name] }

// longestPrefix returns the longest part of s before a hyphen that is accepted, or "".
func longestPrefix(s string, accept func(string) bool) string {
	for i := strings.LastIndexByte(s, '-'); i > 0; i = strings.LastIndexByte(s[:i], '-') {
		if accept(s[:i]) {
			return s[:i]
		}
	}
	return ""
}
