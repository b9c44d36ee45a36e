package acls

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// wantedMax is half of the ACLs that a cluster can have.
const wantedMax = 100_000

// A translation turns the source's rules into those that the link wants here. It does no I/O.
type translation struct {
	spec       *linkapi.Spec
	principals *linkapi.Matcher
	topics     []string // the source's names of the read-only copies, sorted
	here       *acl.Set

	wanted map[acl.Rule]string // with their origins
	held   []linkapi.Held
}

func (t *translation) hold(r acl.Rule, expected bool, format string, args ...any) {
	t.held = append(t.held, linkapi.Held{Name: "the ACL " + r.String(), Cause: fmt.Sprintf(format, args...), Expected: expected})
}

// translate takes the patterns that allow last, because only they are left out at wantedMax.
func (t *translation) translate(rules []sourceRule) {
	t.wanted = make(map[acl.Rule]string)
	rules = t.choose(rules)
	rank := func(r sourceRule) int {
		if r.Permission == acl.Allow && isPattern(r.Rule) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(rules, func(a, b sourceRule) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Principal, b.Principal))
	})
	for _, r := range rules {
		switch {
		case r.Resource == acl.Cluster && r.Operation == acl.IdempotentWrite: // Write on any topic is enough here
		case r.Resource == acl.Topic && len(t.covered(r.Rule)) == 0 && !isPattern(r.Rule):
		case r.Resource != acl.Topic && r.Resource != acl.Group && r.Resource != acl.TransactionalID:
			t.hold(r.Rule, true, "only rights for topics, groups and transactional ids follow; create it here if it is needed")
		case !t.enforceable(&r.Rule):
		case r.Resource == acl.Topic:
			t.expand(r)
		default:
			t.wanted[r.Rule] = r.origins
		}
	}
}

// choose returns the rules of the selected principals, and the other rules that deny what one of those allows.
func (t *translation) choose(rules []sourceRule) (chosen []sourceRule) {
	allowed := make(map[acl.ResourceType]map[string]bool)
	for _, r := range rules {
		if r.Permission == acl.Allow && t.principals.Match(r.Principal) {
			if allowed[r.Resource] == nil {
				allowed[r.Resource] = make(map[string]bool)
			}
			allowed[r.Resource][r.Principal] = true
		}
	}
	for _, r := range rules {
		switch {
		case t.principals.Match(r.Principal), r.Permission == acl.Deny && allowed[r.Resource][acl.AnyPrincipal]:
			chosen = append(chosen, r)
		case r.Permission == acl.Deny && r.Principal == acl.AnyPrincipal:
			for _, r.Principal = range slices.Sorted(maps.Keys(allowed[r.Resource])) {
				chosen = append(chosen, r)
			}
		}
	}
	return chosen
}

// enforceable reports whether the rule is to be created, and widens one that would deny less here than on the source.
func (t *translation) enforceable(r *acl.Rule) bool {
	isRange := strings.Contains(r.Host, "/")
	switch {
	case !strings.HasPrefix(r.Principal, "User:"):
		t.hold(*r, false, "this cluster knows only principals of the type User; create ACLs for the users that it stands for, and exclude it from the link")
		return false
	case isRange && r.Permission == acl.Allow:
		t.hold(*r, false, "a host is one address here; replace the range with addresses")
		return false
	case isRange:
		t.hold(*r, false, "a host is one address here, so it denies from every host; replace the range with addresses")
		r.Host = acl.Wildcard
	}
	if r.Operation < kmsg.ACLOperationAll || r.Pattern != acl.Literal && r.Pattern != acl.Prefixed {
		t.hold(*r, false, "this cluster does not know its operation or its type of pattern")
		return false
	}
	return true
}

// covered returns the topics that a rule of the source applies to.
func (t *translation) covered(r acl.Rule) []string {
	if r.Pattern == acl.Literal && r.Name == acl.Wildcard {
		return t.topics
	}
	from, _ := slices.BinarySearch(t.topics, r.Name)
	to := from
	for to < len(t.topics) && covers(r, t.topics[to]) {
		to++
	}
	return t.topics[from:to]
}

// expand wants a rule for each topic that r covers, unless an operator has created the whole pattern here.
func (t *translation) expand(r sourceRule) {
	topics := t.covered(r.Rule)
	whole, given := t.ownPattern(r.Rule)
	if isPattern(r.Rule) && r.Permission == acl.Allow && !given && len(t.wanted)+len(topics) > wantedMax {
		t.hold(r.Rule, false, "it takes one ACL for each of %d topics, and a link creates at most %d; create the pattern here", len(topics), wantedMax)
		return
	}
	if isPattern(r.Rule) && !given && len(topics) > 0 {
		t.hold(r.Rule, true, "it follows as one ACL for each of the link's topics; to cover topics that are created here, create the pattern here")
	}
	for _, topic := range topics {
		one := r.Rule
		one.Pattern = acl.Literal
		one.Name = t.spec.TargetName(topic)
		if !given || !covers(whole, one.Name) {
			t.wanted[one] = r.origins
		}
	}
}

// ownPattern returns the pattern here that corresponds to r, and whether it exists.
func (t *translation) ownPattern(r acl.Rule) (acl.Rule, bool) {
	switch {
	case !isPattern(r):
		return r, false
	case r.Pattern == acl.Prefixed:
		r.Name = t.spec.TargetName(r.Name)
	case t.spec.Prefix != "" && !t.here.Has(r):
		r.Pattern = acl.Prefixed
		r.Name = t.spec.Prefix
	}
	return r, t.here.Has(r)
}

// unprotected returns what has rules on the source and none here, where allowEveryone would open it to all.
func (t *translation) unprotected(rules []sourceRule) (open []string) {
	protected := make(map[acl.Rule]bool)
	for r := range t.wanted {
		protected[acl.Rule{Resource: r.Resource, Pattern: r.Pattern, Name: r.Name}] = true
	}
	check := func(resource acl.Rule) {
		if !protected[resource] && new(acl.Policy).Decide(t.here, acl.Subject{}, acl.Describe, resource.Resource, resource.Name).Reason == acl.Unprotected {
			open = append(open, fmt.Sprintf("%s %s", strings.ToLower(resource.Resource.String()), resource.Name))
		}
		protected[resource] = true
	}
	seen := make(map[acl.Rule]bool)
	for _, r := range rules {
		resource := acl.Rule{Resource: r.Resource, Pattern: r.Pattern, Name: r.Name}
		switch {
		case seen[resource]:
		case r.Resource == acl.Topic:
			for _, topic := range t.covered(r.Rule) {
				check(acl.Rule{Resource: acl.Topic, Pattern: acl.Literal, Name: t.spec.TargetName(topic)})
			}
		case r.Resource == acl.Group || r.Resource == acl.TransactionalID || r.Resource == acl.Cluster:
			check(resource)
		}
		seen[resource] = true
	}
	return open
}
