package acls

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

func translated(t *testing.T, spec *linkapi.Spec, topics []string, rules []sourceRule) (*translation, *acl.Set) {
	t.Helper()
	principals, err := spec.ACLs.Compile()
	if err != nil {
		t.Fatal(err)
	}
	tr := &translation{spec: spec, principals: principals, topics: topics}
	tr.translate(rules)
	var set *acl.Set
	for r := range tr.wanted {
		set = set.With(r)
	}
	return tr, set
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func randomRules(random *rand.Rand) (rules []sourceRule, set *acl.Set) {
	for range 12 {
		r := acl.Rule{
			Resource:   pick(random, acl.Topic, acl.Topic, acl.Group),
			Pattern:    pick(random, acl.Literal, acl.Prefixed),
			Name:       pick(random, "a", "ab", "abc", "b", "*"),
			Principal:  pick(random, "User:alice", "User:bob", acl.AnyPrincipal),
			Host:       acl.Wildcard,
			Operation:  pick(random, acl.Read, acl.Describe, kmsg.ACLOperationAll),
			Permission: pick(random, acl.Allow, acl.Allow, acl.Deny),
		}
		rules = append(rules, sourceRule{Rule: r})
		set = set.With(r)
	}
	return rules, set
}

// Whatever the filter, nobody may do more here than on the source, or anything with a topic that is not the link's.
// Without a filter, the link's topics and the groups have the same rights on both sides.
func TestTranslationGrantsNoMoreThanTheSource(t *testing.T) {
	allows := func(set *acl.Set, user string, op acl.Operation, resource acl.ResourceType, name string) bool {
		return new(acl.Policy).Decide(set, acl.Subject{Principal: user, Address: netip.IPv6Loopback()}, op, resource, name).Allowed
	}
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		rules, source := randomRules(random)
		filter := pick(random, ".*", "User:alice", `User:\*`, `User:(bob|\*)`)
		spec := &linkapi.Spec{Prefix: pick(random, "", "a"), ACLs: linkapi.Filter{Include: []string{filter}}}
		_, here := translated(t, spec, []string{"ab", "b"}, rules)
		for _, user := range []string{"User:alice", "User:bob", "User:carol"} {
			for _, op := range []acl.Operation{acl.Read, acl.Describe, acl.Write} {
				for _, name := range []string{"a", "ab", "abc", "b"} {
					for resource, nameHere := range map[acl.ResourceType]string{acl.Topic: spec.TargetName(name), acl.Group: name} {
						want := allows(source, user, op, resource, name) && (resource == acl.Group || name == "ab" || name == "b")
						if got := allows(here, user, op, resource, nameHere); got != want && (got || filter == ".*") {
							t.Fatalf("seed %d: %s may %s %s %s: %t here, want %t", seed, user, op, resource, name, got, want)
						}
					}
				}
			}
		}
	}
}

func TestWhatCannotBeEnforcedIsHeld(t *testing.T) {
	base := acl.Rule{Resource: acl.Topic, Pattern: acl.Literal, Name: "a", Principal: "User:alice", Host: acl.Wildcard, Operation: acl.Read, Permission: acl.Deny}
	ofGroup, ofRange := base, base
	ofGroup.Principal = "Group:interns"
	ofRange.Host = "192.0.2.0/24"
	tr, here := translated(t, &linkapi.Spec{ACLs: linkapi.All()}, []string{"a"}, []sourceRule{{Rule: ofGroup}, {Rule: ofRange}})
	if len(tr.held) != 2 || tr.held[0].Expected || tr.held[1].Expected || !here.Has(base) || here.Len() != 1 {
		t.Fatalf("held %+v, wanted %v", tr.held, tr.wanted)
	}
}

func TestOnlyPatternsThatAllowAreLeftOutAtTheLimit(t *testing.T) {
	topics := make([]string, wantedMax/2+1)
	for i := range topics {
		topics[i] = fmt.Sprintf("t%06d", i)
	}
	allow := acl.Rule{Resource: acl.Topic, Pattern: acl.Literal, Name: acl.Wildcard, Principal: "User:alice", Host: acl.Wildcard, Operation: acl.Read, Permission: acl.Allow}
	deny := allow
	deny.Permission = acl.Deny
	principals, _ := linkapi.All().Compile()
	tr := &translation{spec: new(linkapi.Spec), principals: principals, topics: topics}
	tr.translate([]sourceRule{{Rule: allow}, {Rule: deny}})
	deny.Name = topics[0]
	if _, denied := tr.wanted[deny]; !denied || len(tr.wanted) != len(topics) || tr.held[1].Expected {
		t.Fatalf("%d rules are wanted, and %+v held", len(tr.wanted), tr.held)
	}
}
