package oracle

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	quotaEntry  = kmsg.AlterClientQuotasRequestEntry
	quotaOp     = kmsg.AlterClientQuotasRequestEntryOp
	quotaFilter = kmsg.DescribeClientQuotasRequestComponent
)

// quotaOf changes an entity that is written as TYPE=NAME components, or TYPE for the default.
func quotaOf(entity string, ops ...quotaOp) quotaEntry {
	entry := quotaEntry{Ops: ops}
	for component := range strings.FieldsSeq(entity) {
		c := kmsg.AlterClientQuotasRequestEntryEntity{Type: component}
		if entityType, name, named := strings.Cut(component, "="); named {
			c.Type, c.Name = entityType, &name
		}
		entry.Entity = append(entry.Entity, c)
	}
	return entry
}

func alterQuotas(entries ...quotaEntry) *kmsg.AlterClientQuotasRequest {
	return &kmsg.AlterClientQuotasRequest{Entries: entries}
}

func describeQuotas(strict bool, components ...quotaFilter) *kmsg.DescribeClientQuotasRequest {
	return &kmsg.DescribeClientQuotasRequest{Components: components, Strict: strict}
}

// quotaKey tells an entry of a quota response, or a component of its entity, from its neighbours.
func quotaKey(element any) (key string, ok bool) {
	var components []string
	add := func(entityType string, name *string) {
		if name != nil {
			entityType += "=" + *name
		}
		components = append(components, entityType)
	}
	switch e := element.(type) {
	case kmsg.AlterClientQuotasResponseEntryEntity:
		return e.Type, true
	case kmsg.DescribeClientQuotasResponseEntryEntity:
		return e.Type, true
	case kmsg.AlterClientQuotasResponseEntry:
		for _, c := range e.Entity {
			add(c.Type, c.Name)
		}
	case kmsg.DescribeClientQuotasResponseEntry:
		for _, c := range e.Entity {
			add(c.Type, c.Name)
		}
	default:
		return "", false
	}
	slices.Sort(components)
	return strings.Join(components, ","), true
}

// quotas sets, describes and removes quotas that are too large to throttle anything.
func (s *suite) quotas() {
	in, out := quotaOp{Key: "producer_byte_rate", Value: 1e12}, quotaOp{Key: "consumer_byte_rate", Value: 2e12}
	rate := quotaOp{Key: "connection_creation_rate", Value: 1e6}
	set := []quotaEntry{
		quotaOf("user=ann", in, out, quotaOp{Key: "request_percentage", Value: 12.5}, quotaOp{Key: "controller_mutation_rate", Value: 0.5}),
		quotaOf("user=ann client-id=app", in), quotaOf("client-id user=ann", out), quotaOf("user", in), quotaOf("user client-id", in),
		quotaOf("client-id=app", out), quotaOf("ip=127.0.0.9", rate), quotaOf("ip=localhost", rate), quotaOf("ip", rate),
	}
	await := func(entities int) {
		s.until("quotas", func() bool {
			return len(s.quiet(describeQuotas(false)).(*kmsg.DescribeClientQuotasResponse).Entries) == entities
		})
	}
	each(49, func(v int16) {
		s.good(v, "nothing is set", describeQuotas(false))
		dry := alterQuotas(quotaOf("user=dry", in))
		dry.ValidateOnly = true
		s.good(v, "validate only", dry)
		s.good(v, "no entity", alterQuotas())
		s.good(v, "remove what is not set", alterQuotas(quotaOf("user=bob", quotaOp{Key: "nothing", Remove: true})))
		s.badQuotas(v, in, rate)
		s.good(v, "every kind of entity", alterQuotas(set...))
		await(len(set))
		s.quotaFilters(v)
		remove := slices.Clone(set)
		for i := range remove {
			remove[i].Ops = slices.Clone(remove[i].Ops)
			for j := range remove[i].Ops {
				remove[i].Ops[j].Remove = true
			}
		}
		s.good(v, "remove", alterQuotas(remove...))
		await(0)
	})
}

func (s *suite) badQuotas(v int16, in, rate quotaOp) {
	s.bad(v, "entities", alterQuotas(
		quotaOf("", in), quotaOf("group=g", in), quotaOf("user=", in), quotaOf("client-id=", in),
		quotaOf("ip=127.0.0.9 user=bob", rate), quotaOf("ip client-id", rate), quotaOf("ip=not..a..host", rate)))
	s.bad(v, "keys and values", alterQuotas(
		quotaOf("user=unknown", in, quotaOp{Key: "nothing", Value: 1}), quotaOf("user=of-ip", rate), quotaOf("ip=127.0.0.8", in),
		quotaOf("user=twice", in, in), quotaOf("user=zero", quotaOp{Key: in.Key}),
		quotaOf("user=negative", quotaOp{Key: "request_percentage", Value: -1}),
		quotaOf("user=fraction", quotaOp{Key: in.Key, Value: 1.5}), quotaOf("user=huge", quotaOp{Key: in.Key, Value: 1e19}),
		quotaOf("ip=127.0.0.7", quotaOp{Key: rate.Key, Value: 3e9})))
	twice := alterQuotas(quotaOf("user=bob", in), quotaOf("user=bob", in))
	twice.ValidateOnly = true // Kafka applies the first one in spite of its error
	s.bad(v, "an entity twice", twice)
}

func (s *suite) quotaFilters(v int16) {
	named := func(entityType, name string) quotaFilter { return quotaFilter{EntityType: entityType, Match: &name} }
	byDefault := func(entityType string) quotaFilter { return quotaFilter{EntityType: entityType, MatchType: 1} }
	anyOf := func(entityType string) quotaFilter { return quotaFilter{EntityType: entityType, MatchType: 2} }
	for _, c := range []struct {
		what   string
		filter []quotaFilter
	}{
		{"no filter", nil}, {"a user", []quotaFilter{named("user", "ann")}}, {"the default user", []quotaFilter{byDefault("user")}},
		{"any user", []quotaFilter{anyOf("user")}}, {"nobody", []quotaFilter{named("user", "bob")}},
		{"any client of a user", []quotaFilter{named("user", "ann"), anyOf("client-id")}}, {"any ip", []quotaFilter{anyOf("ip")}},
	} {
		s.good(v, c.what, describeQuotas(false, c.filter...))
		s.good(v, c.what+", strict", describeQuotas(true, c.filter...))
	}
	s.bad(v, "an empty type", describeQuotas(false, anyOf("")))
	s.bad(v, "an unknown type", describeQuotas(false, anyOf("group")))
	s.bad(v, "a type twice", describeQuotas(false, anyOf("user"), byDefault("user")))
	s.bad(v, "ip and user", describeQuotas(false, anyOf("user"), anyOf("ip")))
	s.bad(v, "exact without a name", describeQuotas(false, quotaFilter{EntityType: "user"}))
	s.bad(v, "default with a name", describeQuotas(false, quotaFilter{EntityType: "user", MatchType: 1, Match: new("ann")}))
	s.bad(v, "an unknown match type", describeQuotas(false, quotaFilter{EntityType: "user", MatchType: 3}))
}
