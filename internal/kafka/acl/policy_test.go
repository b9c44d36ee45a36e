package acl

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var alice = Subject{"User:alice", netip.MustParseAddr("10.0.0.1")}

func setOf(rules ...Rule) (s *Set) {
	for _, r := range rules {
		s = s.With(r)
	}
	return s
}

func topicRule(permission kmsg.ACLPermissionType, op Operation, pattern kmsg.ACLResourcePatternType, name string) Rule {
	return Rule{Resource: Topic, Pattern: pattern, Operation: op, Permission: permission, Name: name, Principal: alice.Principal, Host: Wildcard}
}

func TestDecide(t *testing.T) {
	read, denyAll := topicRule(Allow, Read, Prefixed, "ord"), topicRule(Deny, kmsg.ACLOperationAll, Literal, Wildcard)
	for _, c := range []struct {
		name   string
		policy Policy
		rules  *Set
		op     Operation
		want   Decision
	}{
		{"no rules", Policy{}, nil, Read, Decision{Reason: Unprotected}},
		{"no rules, open cluster", Policy{AllowUnprotected: true}, nil, Read, Decision{Allowed: true, Reason: Unprotected}},
		{"another operation", Policy{AllowUnprotected: true}, setOf(read), Write, Decision{Reason: NoMatch}},
		{"read implies describe", Policy{}, setOf(read), Describe, Decision{true, ByRule, read}},
		{"deny implies nothing", Policy{}, setOf(read, topicRule(Deny, Read, Literal, "orders")), Describe, Decision{true, ByRule, read}},
		{"deny wins", Policy{}, setOf(read, denyAll), Read, Decision{false, ByRule, denyAll}},
		{"super user", Policy{SuperUsers: []string{alice.Principal}}, setOf(denyAll), Read, Decision{Allowed: true, Reason: SuperUser}},
	} {
		if got := c.policy.Decide(c.rules, alice, c.op, Topic, "orders"); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestAllowsAny(t *testing.T) {
	for _, c := range []struct {
		rules *Set
		want  bool
	}{
		{nil, false},
		{setOf(topicRule(Allow, Read, Literal, "a")), false},
		{setOf(topicRule(Allow, Write, Literal, "a")), true},
		{setOf(topicRule(Allow, Write, Literal, "a"), topicRule(Deny, Write, Literal, "a")), false},
		{setOf(topicRule(Allow, Write, Prefixed, "a"), topicRule(Deny, Write, Literal, "a")), true},
		{setOf(topicRule(Allow, Write, Prefixed, "ab"), topicRule(Deny, Write, Prefixed, "a")), false},
		{setOf(topicRule(Allow, Write, Literal, Wildcard), topicRule(Deny, Write, Prefixed, "h")), true},
		{setOf(topicRule(Allow, Write, Literal, "a"), topicRule(Deny, Write, Literal, Wildcard)), false},
	} {
		if got := new(Policy).AllowsAny(c.rules, alice, Write, Topic); got != c.want {
			t.Errorf("%v: got %v", slices.Collect(c.rules.All()), got)
		}
	}
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

func randomName(rng *rand.Rand) string {
	name := pick(rng, "a", "b", Wildcard)
	for rng.IntN(3) > 0 {
		name += pick(rng, "a", "b")
	}
	return name
}

// scan decides by reading every rule.
func scan(rules *Set, op Operation, name string) (allowed, protected bool) {
	for r := range rules.All() {
		if r.Resource != Topic || r.Pattern == Prefixed && !strings.HasPrefix(name, r.Name) || r.Pattern == Literal && r.Name != name && r.Name != Wildcard {
			continue
		}
		protected = true
		if r.Principal != "User:bob" && r.Host != "10.0.0.2" && r.covers(op) {
			if r.Permission == Deny {
				return false, true
			}
			allowed = true
		}
	}
	return allowed, protected
}

func TestDecideEqualsAScan(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		var rules *Set
		for range rng.IntN(40) {
			rules = rules.With(Rule{
				pick(rng, Topic, Group), pick(rng, Literal, Prefixed), pick(rng, Read, Write, Describe), pick(rng, Allow, Allow, Deny),
				randomName(rng), pick(rng, alice.Principal, "User:bob", AnyPrincipal), pick(rng, Wildcard, "10.0.0.1", "10.0.0.2"),
			})
		}
		for range 30 {
			name, op := randomName(rng), pick(rng, Read, Describe)
			allowed, protected := scan(rules, op, name)
			if got := new(Policy).Decide(rules, alice, op, Topic, name); got.Allowed != allowed || (got.Reason != Unprotected) != protected {
				t.Fatalf("%v on %q: got %+v, want allowed %v and protected %v, with %v", op, name, got, allowed, protected, slices.Collect(rules.All()))
			}
		}
	}
}

func TestSetIsImmutable(t *testing.T) {
	a, b := topicRule(Allow, Read, Literal, "a"), topicRule(Allow, Read, Literal, "b")
	one := setOf(a)
	two := one.With(b)
	if rest := two.Without(a); one.Has(b) || !two.Has(a) || two.Len() != 2 || rest.Has(a) || rest.Without(b) != nil {
		t.Error("a change reached another set")
	}
}
