package kafkakinds

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/acl"
)

func TestEveryRuleSurvivesAnExport(t *testing.T) {
	for resource := acl.Topic; resource <= acl.User; resource++ {
		for op := kmsg.ACLOperationAll; op <= twoPhaseCommit; op++ {
			want := admin.ACL{Resource: resource, Pattern: acl.Prefixed, Operation: op, Permission: acl.Deny, Name: acl.ClusterName, Principal: "User:a", Host: "::1"}
			element := aclOf(want)
			element.Operations = []string{word(op)}
			var text strings.Builder
			if err := (manifest.Object{{Key: "version", Value: 1}, {Key: "acls", Value: []ACL{element}}}).WriteYAML(&text); err != nil {
				t.Fatal(err)
			}
			_, err := apply.Load([]apply.Section{ACLs}, []manifest.Source{{Name: "f", Text: text.String()}}, nil)
			if got := element.rule(word(op)); err != nil || got != want {
				t.Errorf("got %v, %v, want %v", got, err, want)
			}
		}
	}
}

func TestLockout(t *testing.T) {
	open := acl.Policy{AllowUnprotected: true}
	for name, c := range map[string]struct {
		policy  acl.Policy
		caller  string
		rules   []string // =, + or -, and the permission, user, operation and host of a rule for the cluster
		refused bool
	}{
		"own denial":          {caller: "me", rules: []string{"= allow me all *", "+ deny * alter *"}, refused: true},
		"from one address":    {caller: "me", rules: []string{"= allow me all *", "+ deny me all ::1"}, refused: true},
		"super user":          {caller: "me", rules: []string{"+ deny * all *"}, policy: acl.Policy{SuperUsers: []string{"User:me"}}},
		"grant of everyone":   {caller: "me", rules: []string{"- allow * alter *"}, refused: true},
		"replaced grant":      {caller: "me", rules: []string{"- allow * alter *", "+ allow me all *"}},
		"another admin":       {caller: "me", rules: []string{"= allow me all *", "- allow you alter *"}},
		"unknown caller":      {rules: []string{"= allow me all *", "- allow you alter *"}, refused: true},
		"first rule":          {caller: "me", rules: []string{"+ allow you describe *"}, policy: open, refused: true},
		"first rule with own": {caller: "me", rules: []string{"+ allow you describe *", "+ allow me all *"}, policy: open},
		"broker":              {caller: "me", rules: []string{"- allow node cluster-action *"}, refused: true},
	} {
		var live []admin.ACL
		var changes []ruleChange
		for _, text := range c.rules {
			f := strings.Fields(text)
			rule := ACL{Permission: f[1], Principal: principalOf(f[2]), Resource: "cluster", Host: &f[4]}.rule(f[3])
			if f[0] != "+" {
				live = append(live, rule)
			}
			if action := map[string]apply.Action{"+": apply.Create, "-": apply.Delete}[f[0]]; action != "" {
				changes = append(changes, ruleChange{rule: rule, change: apply.Change{Action: action}})
			}
		}
		if err := newAccessChange(c.policy, live, changes).checkLockout(c.caller); (err != nil) != c.refused {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestRulesThatNeverMatchAreRefused(t *testing.T) {
	for _, a := range []ACL{
		{Principal: "user:a", Name: "t"},
		{Principal: "User: a", Name: "t"},
		{Principal: "“User:a”", Name: "t"},
		{Principal: "User:shop-*", Name: "t"},
		{Principal: "User:a", Name: "t,u"},
		{Principal: "User:a", Name: "*", Pattern: "prefixed"},
		{Principal: "User:a", Name: "t", Host: new("192.0.2.0/24")},
	} {
		a.Resource = "topic"
		if rule := a.rule("read"); checkMatches(a, rule) == nil {
			t.Errorf("%s is accepted", ruleText(rule))
		}
	}
}
