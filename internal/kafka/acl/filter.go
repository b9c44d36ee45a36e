package acl

import (
	"iter"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Filter selects rules for DescribeAcls and DeleteAcls (Java: AclBindingFilter). A nil string and
// the value Any of an enumeration match everything. The pattern type Match selects the rules that
// apply to a resource called Name.
type Filter struct {
	Resource              ResourceType
	Pattern               kmsg.ACLResourcePatternType
	Operation             Operation
	Permission            kmsg.ACLPermissionType
	Name, Principal, Host *string
}

// Indexed reports whether Matching reads only the rules of one pattern.
func (f Filter) Indexed() bool {
	return f.Resource != kmsg.ACLResourceTypeAny && (f.Pattern == Literal || f.Pattern == Prefixed) && f.Name != nil
}

func (f Filter) matches(r Rule) bool {
	return (f.Resource == kmsg.ACLResourceTypeAny || f.Resource == r.Resource) && f.matchesPattern(r) &&
		(f.Principal == nil || *f.Principal == r.Principal) && (f.Host == nil || *f.Host == r.Host) &&
		(f.Operation == kmsg.ACLOperationAny || f.Operation == r.Operation) &&
		(f.Permission == kmsg.ACLPermissionTypeAny || f.Permission == r.Permission)
}

func (f Filter) matchesPattern(r Rule) bool {
	switch {
	case f.Pattern != kmsg.ACLResourcePatternTypeMatch:
		return (f.Pattern == kmsg.ACLResourcePatternTypeAny || f.Pattern == r.Pattern) && (f.Name == nil || *f.Name == r.Name)
	case f.Name == nil:
		return true
	case r.Pattern == Prefixed:
		return strings.HasPrefix(*f.Name, r.Name)
	}
	return r.Name == *f.Name || r.Name == Wildcard
}

// Matching returns the rules that f selects, in the order of All.
func (s *Set) Matching(f Filter) iter.Seq[Rule] {
	var first Rule
	indexed := f.Indexed()
	if indexed {
		first = Rule{Resource: f.Resource, Pattern: f.Pattern, Name: *f.Name}
	}
	return func(yield func(Rule) bool) {
		for r := range s.from(first) {
			if indexed && !r.samePattern(first) || f.matches(r) && !yield(r) {
				return
			}
		}
	}
}
