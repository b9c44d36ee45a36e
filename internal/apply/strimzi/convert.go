package strimzi

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/kafkakinds"
	"github.com/moldau/moldau/internal/apply/manifest"
)

const (
	group        = "kafka.strimzi.io"
	clusterLabel = "strimzi.io/cluster"
)

var (
	versions = []string{"v1", "v1beta2", "v1beta1", "v1alpha1"}
	// otherKinds tells Strimzi's other kinds from a misspelling, whose topic would be pruned.
	otherKinds = []string{"Kafka", "KafkaNodePool", "KafkaConnect", "KafkaConnector", "KafkaMirrorMaker", "KafkaMirrorMaker2", "KafkaBridge", "KafkaRebalance"}
)

// An object is a Kubernetes object whose spec is an S.
type object[S any] struct {
	APIVersion string            `yaml:"apiVersion"`
	Kind       string            `yaml:"kind"`
	Metadata   manifest.Position `yaml:"metadata"`
	Spec       S                 `yaml:"spec,omitempty"`
	Status     manifest.Position `yaml:"status,omitempty"`
}

type topicSpec struct {
	manifest.Position
	TopicName  string           `yaml:"topicName,omitempty"`
	Partitions int32            `yaml:"partitions,omitempty" min:"1"`
	Replicas   int16            `yaml:"replicas,omitempty" min:"1"`
	Config     manifest.Configs `yaml:"config,omitempty"`
}

// NewConverter returns a converter for the files of one run.
func NewConverter() apply.Converter {
	c := converter{users: make(map[string]manifest.Position)}
	return func(document manifest.Position) ([]apply.Resource, []string, error) {
		c.resources = nil
		c.warnings = nil
		err := c.object(document)
		return c.resources, c.warnings, err
	}
}

type converter struct {
	// Of the current document.
	resources []apply.Resource
	warnings  []string
	// Of all documents.
	cluster   string
	clusterAt manifest.Position
	users     map[string]manifest.Position
}

func (c *converter) warnf(at manifest.Position, format string, args ...any) {
	c.warnings = append(c.warnings, at.Errorf(format, args...).Error())
}

// text returns the scalar below p, or "" if there is none.
func text(p manifest.Position, keys ...string) (value string) {
	for _, key := range keys {
		var found bool
		if p, found = p.Field(key); !found {
			return ""
		}
	}
	_ = manifest.Decode(p, "", &value)
	return value
}

func (c *converter) object(p manifest.Position) error {
	kind := text(p, "kind")
	apiGroup, version, _ := strings.Cut(text(p, "apiVersion"), "/")
	ours := kind == "KafkaTopic" || kind == "KafkaUser"
	switch {
	case kind == "List" || kind == "KafkaTopicList" || kind == "KafkaUserList":
		return c.list(p)
	case ours && (apiGroup != group || !slices.Contains(versions, version)):
		return p.Of("apiVersion").Errorf("only Strimzi's %s can be read; its apiVersion is %s/ and one of %s", kind, group, strings.Join(versions, ", "))
	case kind == "KafkaTopic":
		return c.topic(p)
	case kind == "KafkaUser":
		return c.user(p)
	case kind == "" || apiGroup == group && !slices.Contains(otherKinds, kind):
		return p.Of("kind").Errorf("unknown kind %q; KafkaTopic and KafkaUser can be read", kind)
	}
	c.warnf(p.Of("kind"), "this %s is not applied; of Kubernetes objects, only KafkaTopic and KafkaUser are", kind)
	return nil
}

func (c *converter) list(p manifest.Position) error {
	var items []manifest.Position
	errs := []error{manifest.Decode(p.Of("items"), "items", &items)}
	for _, item := range items {
		errs = append(errs, c.object(item))
	}
	return errors.Join(errs...)
}

// name returns the name of an object that Strimzi would apply to the same cluster as all others.
func (c *converter) name(metadata manifest.Position) (string, error) {
	name := text(metadata, "name")
	cluster := text(metadata, "labels", clusterLabel)
	label := metadata.Of("labels", clusterLabel)
	if c.cluster == "" {
		c.cluster, c.clusterAt = cluster, label
	}
	switch {
	case name == "":
		return "", metadata.Errorf("metadata needs one name")
	case cluster != "" && cluster != c.cluster:
		return "", label.Errorf("%s is for the cluster %q, but %s is for %q; apply the files of one cluster at a time", name, cluster, c.clusterAt.Place(), c.cluster)
	case strings.EqualFold(text(metadata, "annotations", "strimzi.io/managed"), "false"),
		strings.EqualFold(text(metadata, "annotations", "strimzi.io/pause-reconciliation"), "true"):
		return "", metadata.Of("annotations").Errorf("%s is paused or unmanaged, so its spec may be out of date; remove the annotation to apply it", name)
	}
	return name, nil
}

// wholeNumber rewrites 6.048e+08, which is how Helm renders 604800000, unless it may have been rounded.
func wholeNumber(value string) string {
	n, err := strconv.ParseFloat(value, 64)
	if err != nil || !strings.Contains(value, "e+") || n != math.Trunc(n) || math.Abs(n) >= 1<<53 {
		return value
	}
	return strconv.FormatInt(int64(n), 10)
}

func (c *converter) topic(p manifest.Position) error {
	var o object[topicSpec]
	if err := manifest.Decode(p, "KafkaTopic", &o); err != nil {
		return err
	}
	for key, value := range o.Spec.Config {
		o.Spec.Config[key] = wholeNumber(value)
	}
	name, err := c.name(o.Metadata)
	c.resources = append(c.resources, kafkakinds.Topic{
		Position:   cmp.Or(o.Spec.Position, p),
		Name:       cmp.Or(o.Spec.TopicName, name),
		Partitions: o.Spec.Partitions,
		Replicas:   o.Spec.Replicas,
		Configs:    o.Spec.Config,
	})
	return err
}
