package handler

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// Whoever has a group's records copied to a dead-letter topic chooses who can read them. The group can
// subscribe to more topics later, so the change is stored with its author, whose rights leaders check
// for every letter.

type configChange = kmsg.IncrementalAlterConfigsRequestResourceConfig

// MayRead reports whether the author of a setting may read a topic now.
func (h *Handlers) MayRead(who queue.Setter, topic string) bool {
	subject := acl.Subject{Principal: who.Principal, Address: who.Address}
	return h.authorizer == nil || h.authorizer.Decide(h.Image().ACLs(), subject, acl.Read, acl.Topic, topic).Allowed
}

// storesSetters is false while a controller may run that would reject their configs.
func (h *Handlers) storesSetters() bool {
	return h.Image().Features()[metadata.VersionFeature] >= metadata.SafetyVersion
}

// checkNotSetter rejects a change of a config that names a setter, unless a broker has added it.
func (h *Handlers) checkNotSetter(call *controllerCall, name string) error {
	if config.IsSetter(name) && !(call.fromNode && h.storesSetters()) {
		return fmt.Errorf("%s is set by the brokers; leave it out: %w", name, kerr.InvalidConfig)
	}
	return nil
}

// copiesRecords reports whether a change of a group's config, whose value is nil for a deletion, has
// the group's records copied to its dead-letter topic.
func copiesRecords(name string, value *string) bool {
	text := ""
	if value != nil {
		text = strings.TrimSpace(*value)
	}
	return name == config.DeadLetterTopic && text != "" || name == config.DeadLetterCopy && !strings.EqualFold(text, "false")
}

// newValue returns what a change sets a config to, or nil if it takes something away.
func newValue(c configChange) *string {
	if c.Op == kmsg.IncrementalAlterConfigOpDelete || c.Op == kmsg.IncrementalAlterConfigOpSubtract {
		return nil
	}
	return c.Value
}

// withSetters returns the changes of a resource with those that store or remove their author. None is
// stored for a client that no ACL can restrict. The controller repeats this, because the broker that the
// client asks may lack the authorizer.
func (h *Handlers) withSetters(call *controllerCall, resource kmsg.ConfigResourceType, changes []configChange) []configChange {
	a := h.callerAccess(call)
	if resource != kmsg.ConfigResourceTypeGroupConfig || !h.storesSetters() || call.fromNode && a.isUnrestricted() {
		return changes
	}
	setter := func(name string, of configChange) configChange {
		if a.isUnrestricted() || !copiesRecords(of.Name, newValue(of)) {
			return configChange{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete}
		}
		author := config.EncodeSetter(queue.Setter{Principal: a.who.Principal, Address: a.who.Address})
		return configChange{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &author}
	}
	changes = slices.DeleteFunc(changes, func(c configChange) bool { return config.IsSetter(c.Name) })
	find := func(name string) int {
		return slices.IndexFunc(changes, func(c configChange) bool { return c.Name == name })
	}
	if i := find(config.DeadLetterTopic); i >= 0 { // whoever names the topic also answers for what is copied there
		copySetter := configChange{Name: config.DeadLetterCopySetter, Op: kmsg.IncrementalAlterConfigOpDelete}
		return append(changes, setter(config.DeadLetterTopicSetter, changes[i]), copySetter)
	}
	if i := find(config.DeadLetterCopy); i >= 0 {
		return append(changes, setter(config.DeadLetterCopySetter, changes[i]))
	}
	return changes
}

// addSetters is withSetters for AlterConfigs, which deletes the configs that it does not name.
func (h *Handlers) addSetters(call *controllerCall, r *kmsg.AlterConfigsRequestResource) {
	var changes []configChange
	for _, c := range r.Configs {
		changes = append(changes, configChange{Name: c.Name, Op: kmsg.IncrementalAlterConfigOpSet, Value: c.Value})
	}
	r.Configs = r.Configs[:0]
	for _, c := range h.withSetters(call, r.ResourceType, changes) {
		if c.Op == kmsg.IncrementalAlterConfigOpSet {
			r.Configs = append(r.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: c.Name, Value: c.Value})
		}
	}
}
