package kafkakinds

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

// A leftover is a password, rule or quota that neither the files have nor this run prunes.
type leftover struct {
	text  string
	scope string // that would prune it
}

// readLeftovers returns them by the name of their user.
func (s *userState) readLeftovers(ctx context.Context) (map[string][]leftover, error) {
	found := make(map[string][]leftover)
	add := func(user, text, section string, names ...string) {
		if !s.c.Declares(section, names[0]) && !s.c.Scope.Has(section, names...) {
			found[user] = append(found[user], leftover{text: text, scope: section + ":" + names[0]})
		}
	}
	for name := range s.users {
		add(name, "a password", usersSection, name)
	}
	quotas, err := admin.ListQuotas(ctx, s.c.Broker, nil)
	if err != nil {
		return nil, err
	}
	for _, q := range quotas {
		if user := q.Entity["user"]; user != nil && len(q.Entity) == 1 {
			add(*user, "a quota", quotasSection, q.Entity.String())
		}
	}
	rules, err := undeclaredRules(ctx, s.c)
	for _, r := range rules {
		add(strings.TrimPrefix(r.Principal, principalOf("")), "the rule "+ruleText(r), ACLs.Name, ruleNames(r)...)
	}
	return found, err
}

func undeclaredRules(ctx context.Context, c *apply.Cluster) ([]admin.ACL, error) {
	rules, known, err := admin.ListLinkedACLs(ctx, c.Broker)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for _, a := range apply.Declared[ACL](c) {
		for _, operation := range a.Operations {
			known[a.rule(operation)] = true
		}
	}
	return slices.DeleteFunc(rules, func(r admin.ACL) bool { return known[r] }), nil
}

// reportLeftovers keeps a run from passing while a user has more than its complete description.
func (s *userState) reportLeftovers(p *apply.Planner, u User) {
	for _, name := range u.Completes {
		for _, l := range s.leftovers[name] {
			p.Incompletef("%s: user %q still has %s, which is in no file; remove it with --prune --scope %s", u.Place(), name, l.text, prose.ShellWord(l.scope))
		}
	}
}
