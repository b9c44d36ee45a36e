package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The rows by name.
var (
	brokerByName = byName(brokerSettings)
	topicByName  = byName(topicSettings)
	groupByName  = byName(groupSettings)
	otherByName  = byName(kafkaSettings)
	brokerNames  = slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(brokerByName)), maps.Keys(otherByName))))
	topicNames   = slices.Sorted(maps.Keys(topicByName))
	groupNames   = slices.Sorted(maps.Keys(groupByName))
)

func byName(rows []Setting) map[string]*Setting {
	m := make(map[string]*Setting, len(rows))
	for i := range rows {
		m[rows[i].Name] = &rows[i]
	}
	return m
}

// kafkaPrefixes begin the names that Kafka hands to plug-ins.
var kafkaPrefixes = []string{"rsm.config.", "rlmm.config.", "config.providers."}

const listenerPrefix = "listener.name."

// removedNames are names that older Kafkas had, and what became of them.
var removedNames = map[string]string{
	"zookeeper.connect":                       "ZooKeeper is no longer used; controller.quorum.voters replaces it",
	"inter.broker.protocol.version":           "feature levels replace it",
	"log.message.format.version":              "all records use format version 2",
	"log.message.downconversion.enable":       "records are never converted to older formats",
	"log.message.timestamp.difference.max.ms": "log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms replace it",
	"broker.id.generation.enable":             "node.id must always be set",
	"reserved.broker.max.id":                  "node.id must always be set",
	"control.plane.listener.name":             "controller.listener.names replaces it",
	"offsets.commit.required.acks":            "commits always wait for all in-sync replicas",
	"auto.include.jmx.reporter":               "metric.reporters replaces it",
	"group.coordinator.new.enable":            "there is only one group coordinator implementation",
	"leader.imbalance.per.broker.percentage":  "leadership always returns to the preferred leader",
	"controlled.shutdown.max.retries":         "a stopping broker waits until its leaderships have moved",
	"controlled.shutdown.retry.backoff.ms":    "a stopping broker waits until its leaderships have moved",
}

// withoutRow tells whether name is one of Kafka's that has no row in brokerSettings.
func withoutRow(name string) bool {
	if otherByName[name] != nil {
		return true
	}
	for _, prefix := range kafkaPrefixes {
		if strings.HasPrefix(name, prefix) && len(name) > len(prefix) {
			return true
		}
	}
	rest, ok := listenerOverride(name)
	return ok && (otherByName[rest] != nil || brokerByName[rest] != nil)
}

// listenerOverride returns the setting that a listener.name.LISTENER. form overrides
// for one listener; a SASL mechanism may stand before it.
func listenerOverride(name string) (rest string, ok bool) {
	after, ok := strings.CutPrefix(name, listenerPrefix)
	if !ok {
		return "", false
	}
	listener, rest, ok := strings.Cut(after, ".")
	if !ok || listener == "" {
		return "", false
	}
	if mechanism, setting, ok := strings.Cut(rest, "."); ok && mechanism != "sasl" && (strings.HasPrefix(setting, "sasl.") || setting == "connections.max.reauth.ms") {
		rest = setting
	}
	return rest, true
}

// unknownBroker points to the broker's default for a setting of a topic or a group.
func unknownBroker(name string, known []string) error {
	kind, row := "topic", topicByName[plainName(name)]
	if row == nil {
		kind, row = "group", groupByName[plainName(name)]
	}
	switch {
	case name == "cluster.id":
		return fmt.Errorf("unknown broker config name %s: to tie the node to a cluster that exists already, set %s", name, ExpectedClusterSetting)
	case row == nil || brokerByName[row.Name] != nil:
		return unknown("broker", name, known)
	case len(row.Synonyms) == 0:
		return fmt.Errorf("unknown broker config name %s: it is a %s config without a broker default; set it on the %[2]s instead", name, kind)
	}
	return fmt.Errorf("unknown broker config name %s: it is a %s config; did you mean %s?", name, kind, row.Synonyms[0])
}

// unknownTopic points to the topic's name for a setting of the broker.
func unknownTopic(name string, known []string) error {
	plain := plainName(name)
	switch counterpart := topicCounterpart(plain); {
	case topicByName[plain] != nil:
	case counterpart != "":
		return fmt.Errorf("unknown topic config name %s: it is a broker config; did you mean %s?", name, counterpart)
	case brokerByName[plain] != nil || otherByName[plain] != nil:
		return fmt.Errorf("unknown topic config name %s: it is a broker config and cannot be set per topic", name)
	}
	return unknown("topic", name, known)
}

// topicCounterpart returns the topic setting that a broker setting is the default of, or "".
func topicCounterpart(broker string) string {
	for i := range topicSettings {
		if row := &topicSettings[i]; slices.Contains(row.Synonyms, broker) {
			return row.Name
		}
	}
	return ""
}

// unknown says that nobody knows name, and what may have been meant.
func unknown(kind, name string, known []string) error {
	if why, ok := removedNames[name]; ok || strings.HasPrefix(name, "zookeeper.") || strings.HasPrefix(name, "password.encoder.") {
		if !ok {
			why = removedNames["zookeeper.connect"]
		}
		return fmt.Errorf("%s was removed from Apache Kafka (%s); delete it", name, why)
	}
	if err := misplacedClientSetting(kind, name); err != nil {
		return err
	}
	if near := nearest(name, known); near != "" {
		return fmt.Errorf("unknown %s config name %s; did you mean %s?", kind, name, near)
	}
	return fmt.Errorf("unknown %s config name %s; see docs/reference/configuration.md for the supported names", kind, name)
}
