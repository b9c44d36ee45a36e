package admin

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// Access is an operation that somebody might attempt.
type Access struct {
	Principal string
	Address   netip.Addr // if it is zero, rules for single hosts do not apply
	Operation acl.Operation
	Resource  acl.ResourceType
	Name      string
}

// Verdict says whether an Access is allowed, and why.
type Verdict struct {
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason"` // one of the Because constants
	Rule    *ACL   `json:"rule"`   // if Reason is BecauseRule
	// HostRules is how many rules of the principal and the resource were ignored for lack of an address.
	HostRules int `json:"ignored_host_rules"`
	// Hidden are the settings that might change the verdict, and that the broker does not reveal.
	Hidden []string `json:"hidden_settings"`
}

// The reasons of a Verdict.
const (
	BecauseRule        = "rule"
	BecauseSuperUser   = "super_user"
	BecauseNoMatch     = "no_matching_rule" // the resource has rules, but none for this access
	BecauseUnprotected = "no_rules"         // allow.everyone.if.no.acl.found decides
)

const (
	superUsersSetting  = "super.users"
	unprotectedSetting = "allow.everyone.if.no.acl.found"
)

// ExplainAccess decides an access as the broker with the given id would, from its rules and settings.
func ExplainAccess(ctx context.Context, broker kmsg.Requestor, id int32, a Access) (Verdict, error) {
	rules, err := ListACLs(ctx, broker)
	if err != nil {
		return Verdict{}, err
	}
	policy, hidden := readPolicy(ctx, broker, id)
	set, who := aclSet(rules), acl.Subject{Principal: a.Principal, Address: a.Address}
	d := policy.Decide(set, who, a.Operation, a.Resource, a.Name)
	if !d.Allowed && a.Resource == acl.Topic && a.Operation == acl.Create { // Create on the cluster covers all topics
		if wide := policy.Decide(set, who, acl.Create, acl.Cluster, acl.ClusterName); wide.Allowed {
			d = wide
		}
	}
	reasons := [...]string{acl.NoMatch: BecauseNoMatch, acl.Unprotected: BecauseUnprotected, acl.SuperUser: BecauseSuperUser, acl.ByRule: BecauseRule}
	v := Verdict{Allowed: d.Allowed, Reason: reasons[d.Reason]}
	if d.Reason == acl.ByRule {
		v.Rule = new(ACL(d.Rule))
	}
	v.Hidden = slices.DeleteFunc(hidden, func(name string) bool { return d.Allowed || name == unprotectedSetting && d.Reason != acl.Unprotected })
	for _, r := range rules {
		ofPrincipal := r.Principal == a.Principal || r.Principal == acl.AnyPrincipal
		if !a.Address.IsValid() && d.Reason != acl.SuperUser && r.Host != acl.Wildcard && ofPrincipal && r.Covers(a.Resource, a.Name) {
			v.HostRules++
		}
	}
	return v, nil
}

// CautiousPolicy returns a broker's policy for judging who could lose access. Where the broker does not
// reveal a setting, nobody is a super user, and resources without rules are open to all.
func CautiousPolicy(ctx context.Context, broker kmsg.Requestor, id int32) acl.Policy {
	policy, hidden := readPolicy(ctx, broker, id)
	policy.AllowUnprotected = policy.AllowUnprotected || slices.Contains(hidden, unprotectedSetting)
	return policy
}

// readPolicy also returns the settings that it cannot read. Apache Kafka treats both as secrets.
func readPolicy(ctx context.Context, broker kmsg.Requestor, id int32) (policy acl.Policy, hidden []string) {
	configs, err := describeConfigsAt(ctx, broker, Resource{Kind: BrokerResource, Name: strconv.Itoa(int(id))})
	if err != nil {
		return policy, []string{unprotectedSetting, superUsersSetting}
	}
	hidden = []string{}
	for _, c := range configs {
		switch {
		case c.Name != superUsersSetting && c.Name != unprotectedSetting:
		case c.Sensitive:
			hidden = append(hidden, c.Name)
		case c.Value == nil:
		case c.Name == unprotectedSetting:
			policy.AllowUnprotected = strings.EqualFold(strings.TrimSpace(*c.Value), "true")
		default:
			for principal := range strings.SplitSeq(*c.Value, ";") {
				policy.SuperUsers = append(policy.SuperUsers, strings.TrimSpace(principal))
			}
		}
	}
	return policy, hidden
}
