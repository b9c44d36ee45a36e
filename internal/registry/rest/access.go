package rest

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/schema"
)

// A right is an operation on the topic that a subject is named after. Whoever may read or write the
// registry's own topic could bypass the API, and so has the right for all subjects.
type right struct {
	name             string
	onTopic, onStore kmsg.ACLOperation
}

var (
	toSee       = right{"Describe", kmsg.ACLOperationDescribe, kmsg.ACLOperationRead}
	toRegister  = right{"Write", kmsg.ACLOperationWrite, kmsg.ACLOperationWrite}
	toDelete    = right{"Delete", kmsg.ACLOperationDelete, kmsg.ACLOperationWrite}
	toConfigure = right{"AlterConfigs", kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationWrite}
)

// allow returns an error unless the caller has a right to a scope. Everybody may see the settings of a
// context.
func (r *request) allow(need right, scope string) error {
	if r.caller == nil || need == toSee && !state.IsSubject(scope) {
		return nil
	} else if !state.IsSubject(scope) {
		return r.allowAdministrator("change a context")
	}
	allowed, err := r.may(need, scope)
	if err == nil && !allowed {
		return state.Forbidden.Errorf("user %q needs %s on topic %q for subject %q", r.caller.Name, need.name, schema.GuardingTopic(scope), scope)
	}
	return err
}

func (r *request) allowSeeing(subject string) error { return r.allow(toSee, subject) }

func (r *request) allowAdministrator(purpose string) error {
	if r.caller == nil {
		return nil
	}
	allowed, err := r.caller.May(r.ctx, kmsg.ACLOperationWrite, httpserver.Topic(r.api.Topic))
	if err == nil && !allowed {
		return state.Forbidden.Errorf("user %q needs Write on topic %q to %s", r.caller.Name, r.api.Topic, purpose)
	}
	return unchecked(err)
}

func (r *request) may(need right, subject string) (bool, error) {
	store, topic := httpserver.Topic(r.api.Topic), httpserver.Topic(schema.GuardingTopic(subject))
	if all, err := r.caller.May(r.ctx, need.onStore, store); all || err != nil {
		return all, unchecked(err)
	}
	allowed, err := r.caller.May(r.ctx, need.onTopic, topic)
	return allowed, unchecked(err)
}

// visible returns the versions that the caller may see.
func (r *request) visible(versions []*state.Version) ([]*state.Version, error) {
	if r.caller == nil {
		return versions, nil
	}
	all, err := r.caller.May(r.ctx, toSee.onStore, httpserver.Topic(r.api.Topic))
	if all {
		return versions, nil
	}
	if err == nil {
		err = r.caller.Learn(r.ctx, each(versions, func(v *state.Version) httpserver.Resource { return httpserver.Topic(schema.GuardingTopic(v.Subject)) })...)
	}
	if err != nil {
		return nil, unchecked(err)
	}
	return state.Filter(versions, func(v *state.Version) bool {
		allowed, _ := r.may(toSee, v.Subject) // the rights are known by now
		return allowed
	}), nil
}

// someVisible is visible for the versions of one schema, of which the caller must see at least one.
func (r *request) someVisible(versions []*state.Version) ([]*state.Version, error) {
	versions, err := r.visible(versions)
	if err == nil && len(versions) == 0 {
		err = state.Forbidden.Errorf("user %q needs Describe on the topic of a subject that has this schema", r.caller.Name)
	}
	return versions, err
}

func unchecked(err error) error {
	if err == nil {
		return nil
	}
	return state.Unavailable.Errorf("cannot check the caller's rights: %v", err)
}
