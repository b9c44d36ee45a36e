package link

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// configsOf returns the value of every config of a topic of this cluster.
func configsOf(schema *config.Schema, img *metadata.Image, topic string) map[string]string {
	return configValues(schema, img.Config(metadata.ConfigResource{Type: metadata.ResourceTopic, Name: topic}))
}

// keepsLess returns a config by which one topic deletes records that another keeps, or "". Each function returns
// the value of a config.
func keepsLess(one, other func(name string) string) string {
	const policy = "cleanup.policy"
	has := func(configs func(string) string, cleanup string) bool {
		return strings.Contains(configs(policy), cleanup)
	}
	if has(one, "compact") && !has(other, "compact") {
		return policy
	}
	for _, name := range []string{"retention.ms", "retention.bytes"} {
		limit, err := strconv.ParseInt(one(name), 10, 64)
		theirs, otherErr := strconv.ParseInt(other(name), 10, 64)
		switch {
		case err != nil || otherErr != nil || limit < 0 || !has(one, "delete"):
		case !has(other, "delete"):
			return policy
		case theirs < 0 || limit < theirs:
			return name
		}
	}
	return ""
}

// deletesOnceWritable says how a copy with the given configs will delete what its source keeps, or returns "". That
// is no surprise if the link's definition asks for it.
func deletesOnceWritable(spec *linkapi.Spec, source *pair.SourceTopic, here map[string]string) string {
	name := keepsLess(func(name string) string { return here[name] }, source.Config)
	if _, chosen := spec.TopicConfigs[name]; name == "" || chosen || spec.OwnRetention && name != "cleanup.policy" {
		return ""
	}
	return fmt.Sprintf("once it is writable, it deletes records that the source keeps, because %s is %s here and %s there; set that config here",
		name, here[name], source.Config(name))
}

// deletesByFollowing says how a topic of this cluster would lose records by following a source, or returns "".
func deletesByFollowing(spec *linkapi.Spec, source *pair.SourceTopic, here map[string]string) string {
	name := keepsLess(source.Config, func(name string) string { return here[name] })
	if name == "" || spec.OwnRetention && name != "cleanup.policy" {
		return ""
	}
	return fmt.Sprintf("following the source would delete records that are kept here, because %s is %s there and %s here; "+
		"make them equal or, for a retention, add --own-retention", name, source.Config(name), here[name])
}
