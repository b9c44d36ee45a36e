package kafkakinds

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// stranger is a principal that no rule names.
const stranger = "a user without rules"

func principalOf(user string) string { return "User:" + user }

// An accessChange is the rules of a cluster before and after a run.
type accessChange struct {
	policy        acl.Policy
	before, after *acl.Set
	// principals and addresses are all that the rules for the cluster resource tell apart.
	principals []string
	addresses  []netip.Addr
}

func newAccessChange(policy acl.Policy, live []admin.ACL, changes []ruleChange) *accessChange {
	a := &accessChange{policy: policy, principals: []string{stranger}, addresses: []netip.Addr{{}}}
	for _, r := range live {
		a.before = a.before.With(acl.Rule(r))
		a.noteSubject(r)
	}
	a.after = a.before
	for _, c := range changes {
		if c.change.Action == apply.Delete {
			a.after = a.after.Without(acl.Rule(c.rule))
		} else {
			a.after = a.after.With(acl.Rule(c.rule))
		}
		a.noteSubject(c.rule)
	}
	return a
}

func (a *accessChange) noteSubject(r admin.ACL) {
	if r.Resource != acl.Cluster {
		return
	}
	if !slices.Contains(a.principals, r.Principal) {
		a.principals = append(a.principals, r.Principal)
	}
	if address, err := netip.ParseAddr(r.Host); err == nil && !slices.Contains(a.addresses, address) {
		a.addresses = append(a.addresses, address)
	}
}

// loses reports whether a principal loses a right on the cluster from any address.
func (a *accessChange) loses(principal string, op acl.Operation) bool {
	return slices.ContainsFunc(a.addresses, func(address netip.Addr) bool {
		who := acl.Subject{Principal: principal, Address: address}
		return a.policy.Decide(a.before, who, op, acl.Cluster, acl.ClusterName).Allowed &&
			!a.policy.Decide(a.after, who, op, acl.Cluster, acl.ClusterName).Allowed
	})
}

// checkLockout refuses a change after which the caller could not change ACLs back. If user is "", any
// principal may be the caller. Any may be a broker, too, so none loses a rule for cluster-action.
func (a *accessChange) checkLockout(user string) error {
	const advice = "allow it in the files, or make this change with moldau acl"
	callers, who := a.principals, "may be you"
	if user != "" {
		callers, who = []string{principalOf(user)}, "is you"
	}
	for _, principal := range callers {
		if a.loses(principal, kmsg.ACLOperationAlter) || a.loses(principal, kmsg.ACLOperationDescribe) && a.grants(principal, kmsg.ACLOperationAlter) {
			return fmt.Errorf("acls: %s, who %s, would lose the right to alter the cluster and be locked out; %s", principal, who, advice)
		}
	}
	for r := range a.before.All() {
		if r.Resource == acl.Cluster && r.Operation == kmsg.ACLOperationClusterAction && a.loses(r.Principal, r.Operation) {
			return fmt.Errorf("acls: %s, who may be a broker, would lose cluster-action, which replication needs; %s", r.Principal, advice)
		}
	}
	return nil
}

func (a *accessChange) grants(principal string, op acl.Operation) bool {
	return a.policy.Decide(a.before, acl.Subject{Principal: principal}, op, acl.Cluster, acl.ClusterName).Allowed
}

// sideEffect says what the first or the last rule of a resource does to everybody else.
func (a *accessChange) sideEffect(r admin.ACL) string {
	open := func(rules *acl.Set) bool {
		d := a.policy.Decide(rules, acl.Subject{Principal: stranger}, r.Operation, r.Resource, r.Name)
		return d.Allowed && d.Reason == acl.Unprotected
	}
	switch was, is := open(a.before), open(a.after); {
	case is && !was:
		return "no rule is left for this resource, so allow.everyone.if.no.acl.found=true opens it to all"
	case was && !is:
		return "this resource had no rule, so those who rely on allow.everyone.if.no.acl.found=true lose it"
	}
	return ""
}
