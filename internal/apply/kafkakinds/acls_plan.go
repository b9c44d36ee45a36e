package kafkakinds

import (
	"context"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/acl"
)

const batchRulesMax = 1000

// A ruleChange is a rule to create or to delete.
type ruleChange struct {
	rule   admin.ACL
	change apply.Change
}

func (s *aclState) Plan(p *apply.Planner, wanted []ACL) {
	live := make(map[admin.ACL]bool, len(s.rules))
	for _, r := range s.rules {
		live[r] = true
	}
	declared := make(map[admin.ACL]bool)
	var changes []ruleChange
	for _, a := range wanted {
		for _, operation := range a.Operations {
			r := a.rule(operation)
			if !live[r] && !declared[r] {
				p.InScope(ruleNames(r)...) // so its pattern does not count as idle
				p.Refuse(checkMatches(a, r))
				changes = append(changes, ruleChange{rule: r, change: apply.Change{Name: ruleText(r), Action: apply.Create, Where: a.Position}})
			}
			declared[r] = true
		}
	}
	changes = append(changes, s.pruned(p, declared)...)
	if len(changes) == 0 {
		return
	}
	access := newAccessChange(s.policy, s.rules, changes)
	p.Refuse(access.checkLockout(s.c.User))
	for i, c := range changes {
		changes[i].change.Warning = access.sideEffect(c.rule)
		if c.change.Action == apply.Create && spacedSubject.MatchString(c.rule.Principal) {
			p.Warnf("%s: %q matches no certificate; brokers write a subject without spaces, as in CN=a,O=b", c.change.Where.Place(), c.rule.Principal)
		}
	}
	s.addSteps(p, changes)
}

var (
	principalType = regexp.MustCompile(`^\w+$`)
	spacedSubject = regexp.MustCompile(`[^\\], [A-Z]+=|[A-Z] = `) // as openssl prints it
)

// checkMatches refuses a new rule that brokers would store and never apply. As a DENY, it would leave
// open what it seems to close.
func checkMatches(a ACL, r admin.ACL) error {
	kind, name, _ := strings.Cut(r.Principal, ":")
	_, notAddress := netip.ParseAddr(r.Host)
	all := r.Pattern == acl.Literal && r.Name == acl.Wildcard
	switch {
	case kind != "User" && strings.EqualFold(kind, "User"), name != strings.TrimSpace(name), !principalType.MatchString(kind):
		return a.Of("principal").Errorf("the principal %q matches nobody; write it like User:alice", r.Principal)
	case strings.HasSuffix(name, acl.Wildcard) && name != acl.Wildcard:
		return a.Of("principal").Errorf("in the principal %q, * is no wildcard; name each user, or write User:* for all", r.Principal)
	case r.Host != acl.Wildcard && notAddress != nil:
		return a.Of("host").Errorf(`the host %q matches no client; write one IP address, or "*"`, r.Host)
	case !all && strings.Contains(r.Name, acl.Wildcard) && (r.Resource == acl.Topic || a.Pattern == ""):
		return a.Of("name").Errorf(`in the name %q, * is no wildcard; write the start of the names with pattern: prefixed, or only "*" for all`, r.Name)
	case !all && r.Resource == acl.Topic && !topicName().MatchString(r.Name):
		return a.Of("name").Errorf("no topic can have the name %+q; write one name in each rule", r.Name)
	}
	return nil
}

// pruned also warns of the rules that stay although the files describe their principal: taking an
// operation out of a file looks like revoking it.
func (s *aclState) pruned(p *apply.Planner, declared map[admin.ACL]bool) (changes []ruleChange) {
	described := make(map[string]bool)
	for r := range declared {
		described[r.Principal] = true
	}
	caller := principalOf(s.c.User)
	var staying, own []string
	for _, r := range s.rules {
		switch inScope := p.InScope(ruleNames(r)...); {
		case declared[r] || s.linked[r]:
		case inScope && r.Principal == caller && r.Permission == acl.Allow && !slices.Contains(s.policy.SuperUsers, caller):
			own = append(own, ruleText(r))
		case inScope:
			changes = append(changes, ruleChange{rule: r, change: apply.Change{Name: ruleText(r), Action: apply.Delete}})
		case described[r.Principal]:
			staying = append(staying, ruleText(r))
		}
	}
	if len(own) > 0 {
		p.Warnf("your own rights are not pruned: %s; add them to the files, or use moldau acl revoke", prose.FirstNames(own))
	}
	if len(staying) > 0 {
		p.Warnf("rules that are in no file stay in force: %s; to revoke them, give --prune --scope acls:PRINCIPAL", prose.FirstNames(staying))
	}
	return changes
}

// stage has all new rules for the cluster go into the first request: the first of them may close a
// cluster that was open to the caller.
func (c ruleChange) stage() apply.Stage {
	switch denies := c.rule.Permission == acl.Deny; {
	case c.change.Action == apply.Delete && denies:
		return apply.DeleteDenials
	case c.change.Action == apply.Delete:
		return apply.DeleteGrants
	case c.rule.Resource == acl.Cluster:
		return apply.AddClusterRules
	case denies:
		return apply.AddDenials
	}
	return apply.AddGrants
}

func (s *aclState) addSteps(p *apply.Planner, changes []ruleChange) {
	byStage := make(map[apply.Stage][]ruleChange)
	for _, c := range changes {
		byStage[c.stage()] = append(byStage[c.stage()], c)
	}
	for _, list := range byStage {
		for batch := range slices.Chunk(list, batchRulesMax) {
			p.Add(s.step(batch))
		}
	}
}

// step takes changes of one stage.
func (s *aclState) step(batch []ruleChange) apply.Step {
	send := admin.CreateACLs
	if batch[0].change.Action == apply.Delete {
		send = admin.DeleteACLs
	}
	step := apply.Step{Stage: batch[0].stage(), Check: mayAlterCluster(s.c)}
	var rules []admin.ACL
	for _, c := range batch {
		rules = append(rules, c.rule)
		step.Changes = append(step.Changes, c.change)
	}
	step.Do = func(ctx context.Context) error {
		_, err := send(ctx, s.c.Client, rules)
		return err
	}
	return step
}
