package kafkakinds

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
)

func (s *userState) Plan(p *apply.Planner, wanted []User) {
	for _, u := range wanted {
		if u.Completes != nil {
			s.reportLeftovers(p, u)
		} else {
			p.Refuse(s.planUser(p, u))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.users)) {
		switch {
		case !p.InScope(name) || s.c.Declares(usersSection, name):
		case name == s.c.User:
			p.Warnf("user %q is not pruned, because that is you", name)
		case slices.Contains(s.policy.SuperUsers, principalOf(name)):
			p.Warnf("user %q is not pruned, because brokers may log in as this super user; use moldau user rm", name)
		default:
			p.Add(apply.Step{
				Stage:   apply.DeleteUsers,
				Changes: []apply.Change{{Name: name, Action: apply.Delete}},
				Check:   mayAlterCluster(s.c),
				Do:      func(ctx context.Context) error { return admin.DeleteUser(ctx, s.c.Client, s.users[name].User) },
			})
		}
	}
}

func (s *userState) planUser(p *apply.Planner, u User) error {
	live := s.users[u.Name]
	if len(u.Mechanisms) == 0 {
		u.Mechanisms = live.mechanisms()
	}
	compared := u.Password != "" && !s.c.KeepSecrets
	change, rewrites := diffUser(u, live, compared)
	if len(change.Fields) == 0 {
		return nil
	}
	set, drop := credentialChanges(u, live, rewrites)
	var password string
	if len(set) > 0 || change.Action == apply.Create {
		var err error
		if password, err = s.password(u, change.Action); err != nil {
			return err
		}
	}
	stage := apply.SetUsers
	if u.Name == s.c.User && len(drop) > 0 {
		return u.Errorf("you are user %q, and may be locked out without %s; list it, or apply this as another user", u.Name, drop[0].Mechanism)
	} else if u.Name == s.c.User && rewrites && change.Action == apply.Update {
		stage = apply.SetOwnPassword
		change.Warning = "this is your own password, so the next command needs the new one"
	}
	p.Add(apply.Step{Stage: stage, Changes: []apply.Change{change}, Check: mayAlterCluster(s.c), Do: func(ctx context.Context) error {
		if err := admin.SetPassword(ctx, s.c.Client, admin.User{Name: u.Name, Credentials: set}, password); err != nil {
			return err
		}
		return admin.DeleteUser(ctx, s.c.Client, admin.User{Name: u.Name, Credentials: drop})
	}})
	return nil
}

func (s *userState) password(u User, action apply.Action) (string, error) {
	if u.Password == "" {
		return "", u.Errorf("to %s user %q, a password is needed; add a reference to one, or use moldau user", action, u.Name)
	}
	if s.c.KeepSecrets && s.c.Preview {
		return "", nil
	}
	password, err := s.c.Secrets.Resolve(u.Password)
	if err != nil && action == apply.Rewrite {
		err = fmt.Errorf("%w; set it, or give --keep-secrets to leave existing passwords alone", err)
	}
	if err != nil {
		return "", u.Of("password").Errorf("the password of user %q: %w", u.Name, err)
	}
	return password, nil
}

// diffUser returns a change without fields if nothing differs. rewrites says that the stored passwords
// are wrong, or not known to be right.
func diffUser(u User, live liveUser, compared bool) (change apply.Change, rewrites bool) {
	change = apply.Change{Name: u.Name, Action: apply.Update, Where: u.Position}
	from := map[string]string{"mechanisms": strings.Join(live.mechanisms(), ", ")}
	to := map[string]string{"mechanisms": strings.Join(u.Mechanisms, ", ")}
	if u.Iterations > 0 {
		from["iterations"] = prose.FirstNames(live.iterations())
		to["iterations"] = fmt.Sprint(u.Iterations)
	}
	if len(live.Credentials) == 0 {
		change.Action = apply.Create
		change.Fields = apply.DiffFields(nil, to)
		return change, false
	}
	change.Fields = apply.DiffFields(from, to)
	wrong := slices.Contains(slices.Collect(maps.Values(live.verdicts)), rejected)
	unknown := compared && len(live.verdicts) == 0
	if unknown && len(change.Fields) == 0 {
		change.Action = apply.Rewrite
		change.Warning = "a password can only be compared through a listener that offers its SCRAM mechanism"
	}
	if wrong || unknown {
		change.Fields = append(change.Fields, apply.Field{Name: "password", From: new(apply.Hidden), To: new(apply.Hidden)})
	}
	return change, wrong || unknown
}

// credentialChanges puts a credential that was rejected last. The next run then notices if this one
// is killed in between, even if it can try only that mechanism.
func credentialChanges(u User, live liveUser, rewrites bool) (set, drop []admin.Credential) {
	for _, mechanism := range admin.ScramMechanisms {
		var stored admin.Credential
		i := slices.Index(live.mechanisms(), mechanism.String())
		if i >= 0 {
			stored = live.Credentials[i]
		}
		next := admin.NewCredential(mechanism, cmp.Or(u.Iterations, stored.Iterations, admin.ScramIterations))
		switch wanted := slices.Contains(u.Mechanisms, next.Mechanism); {
		case wanted && (rewrites || next != stored):
			set = append(set, next)
		case !wanted && i >= 0:
			drop = append(drop, stored)
		}
	}
	slices.SortStableFunc(set, func(a, b admin.Credential) int {
		return cmp.Compare(live.verdicts[a.Mechanism], live.verdicts[b.Mechanism])
	})
	return set, drop
}
