package kafkakinds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// ACLs is the section acls.
var ACLs = apply.Kind[ACL]{
	Name:    "acls",
	Doc:     "Access rules. An element stands for one rule for each of its operations.",
	Prepare: (*ACL).prepare,
	Read:    readACLs,
}

// An ACL is an element of ACLs.
type ACL struct {
	manifest.Position
	Principal  string   `yaml:"principal" doc:"Such as User:alice. User:* is everyone."`
	Permission string   `yaml:"permission,omitempty" enum:"allow,deny" doc:"The default is allow."`
	Resource   string   `yaml:"resource" enum:"topic,group,cluster,transactional-id,delegation-token,user" doc:"The type of the resource."`
	Name       string   `yaml:"name,omitempty" doc:"The name of the resource, or * for all. The cluster needs none."`
	Pattern    string   `yaml:"pattern,omitempty" enum:"literal,prefixed" doc:"With prefixed, the rule covers all names that start with name. The default is literal."`
	Host       *string  `yaml:"host,omitempty" doc:"The client's IP address. The default is *, which is any."`
	Operations []string `yaml:"operations" enum:"all,read,write,create,delete,alter,describe,cluster-action,describe-configs,alter-configs,idempotent-write,create-tokens,describe-tokens,two-phase-commit" doc:"What is allowed or denied."`
}

// ID implements apply.Resource. Rules have no name, and two equal ones do not conflict.
func (ACL) ID() string { return "" }

// twoPhaseCommit is the operation of KIP-939, for which franz-go has no name.
const twoPhaseCommit acl.Operation = 15

// word returns a constant of the protocol as the files spell it.
func word(constant fmt.Stringer) string {
	if constant == twoPhaseCommit {
		return "two-phase-commit"
	}
	return strings.ReplaceAll(strings.ToLower(constant.String()), "_", "-")
}

func (a *ACL) prepare() error {
	ofCluster := a.Resource == word(acl.Cluster)
	switch kind, name, _ := strings.Cut(a.Principal, ":"); {
	case kind == "" || name == "":
		return a.Of("principal").Errorf("the principal %q needs a type and a name; write it like User:alice", a.Principal)
	case len(a.Operations) == 0:
		return a.Of("operations").Errorf("the rule has no operations; name one, or delete the rule")
	case ofCluster && a.Name != "" && a.Name != acl.ClusterName:
		return a.Of("name").Errorf("the cluster needs no name; delete the line")
	case !ofCluster && a.Name == "":
		return a.Errorf(`a rule for a %s needs a name; write "*" for all`, a.Resource)
	}
	return nil
}

// rule returns the rule for one of the operations. The loader has checked the words.
func (a ACL) rule(operation string) admin.ACL {
	r := admin.ACL{Principal: a.Principal, Name: cmp.Or(a.Name, acl.ClusterName), Host: *cmp.Or(a.Host, new(acl.Wildcard))}
	r.Resource, _ = kmsg.ParseACLResourceType(a.Resource)
	r.Pattern, _ = kmsg.ParseACLResourcePatternType(cmp.Or(a.Pattern, word(acl.Literal)))
	r.Permission, _ = kmsg.ParseACLPermissionType(cmp.Or(a.Permission, word(acl.Allow)))
	r.Operation, _ = kmsg.ParseACLOperation(operation)
	if operation == word(twoPhaseCommit) {
		r.Operation = twoPhaseCommit
	}
	return r
}

// aclOf returns the element for a rule, without its operation and without defaults.
func aclOf(r admin.ACL) ACL {
	a := ACL{Principal: r.Principal, Resource: word(r.Resource)}
	if r.Permission != acl.Allow {
		a.Permission = word(r.Permission)
	}
	if r.Resource != acl.Cluster {
		a.Name = r.Name
	}
	if r.Pattern != acl.Literal || r.Name != acl.Wildcard && strings.Contains(r.Name, acl.Wildcard) {
		a.Pattern = word(r.Pattern)
	}
	if r.Host != acl.Wildcard {
		a.Host = &r.Host
	}
	return a
}

// ruleText returns a text such as "allow User:shop read on topic prefix orders from 192.0.2.7".
func ruleText(r admin.ACL) string {
	words := []string{word(r.Permission), r.Principal, word(r.Operation), "on", word(r.Resource)}
	if r.Pattern == acl.Prefixed {
		words = append(words, "prefix")
	}
	if r.Resource != acl.Cluster {
		words = append(words, r.Name)
	}
	if r.Host != acl.Wildcard {
		words = append(words, "from", r.Host)
	}
	return strings.Join(words, " ")
}

// ruleNames lets a pattern select a rule by its principal or by its resource.
func ruleNames(r admin.ACL) []string { return []string{r.Principal, word(r.Resource) + ":" + r.Name} }

type aclState struct {
	c      *apply.Cluster
	rules  []admin.ACL        // sorted
	linked map[admin.ACL]bool // those that a link keeps
	policy acl.Policy
}

func readACLs(ctx context.Context, c *apply.Cluster, _ []ACL) (_ apply.State[ACL], err error) {
	s := &aclState{c: c}
	s.rules, s.linked, err = admin.ListLinkedACLs(ctx, c.Broker)
	if errors.Is(err, kerr.SecurityDisabled) {
		return nil, admin.Explain(apply.ErrAbsent, "the cluster has no authorizer; ACLs need authorizer.class.name on all nodes")
	} else if err != nil {
		return nil, err
	}
	s.policy, err = readPolicy(ctx, c)
	return s, err
}

func (s *aclState) Export(r *apply.Reporter) (elements []ACL) {
	index := make(map[admin.ACL]int) // by the rule without its operation
	linked := 0
	for _, rule := range s.rules {
		if !r.InScope(ruleNames(rule)...) {
			continue
		} else if s.linked[rule] {
			linked++
			continue
		}
		key := rule
		key.Operation = 0
		i, ok := index[key]
		if !ok {
			i = len(elements)
			index[key] = i
			elements = append(elements, aclOf(rule))
		}
		elements[i].Operations = append(elements[i].Operations, word(rule.Operation))
	}
	if linked > 0 {
		r.Warnf("the ACLs that links keep are not exported: %s", prose.Count(linked, "rule"))
	}
	return elements
}
