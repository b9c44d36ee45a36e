package config

import (
	"strings"

	"github.com/moldau/moldau/internal/kafka/acl"
)

// StandardAuthorizer is the value of authorizer.class.name that turns authorization on.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

const (
	authorizerClass = "authorizer.class.name"
	superUsers      = "super.users"
	allowEveryone   = "allow.everyone.if.no.acl.found"
)

// authorizerSettings has no boolean: allowEveryone may have any value while there is no authorizer.
var authorizerSettings = []Setting{
	{Name: allowEveryone, Type: String, NoValue: true, OnlySet: true,
		Doc: "With true, everybody may use a resource that no ACL applies to. By default only super users may."},
	{Name: authorizerClass, Type: String, Default: "",
		Doc: "Set to " + StandardAuthorizer + " to enforce ACLs. If it is empty, every client may do everything."},
	{Name: superUsers, Type: String, NoValue: true, OnlySet: true,
		Doc: "The principals that may do everything whatever the ACLs say, separated by semicolons: User:admin;User:CN=ops,O=Example."},
}

func (b *Broker) resolveAuthorizer() error {
	v := &b.values
	switch class := v.str(authorizerClass); class {
	case "":
		if v.explicit(superUsers) || v.explicit(allowEveryone) {
			b.Warnings = append(b.Warnings, superUsers+" and "+allowEveryone+" have no effect without "+authorizerClass+": every client may do everything")
		}
		return nil
	case StandardAuthorizer:
	default:
		return b.problem(authorizerClass, "%s is not supported, so its rules would not be enforced; the only authorizer is %s", class, StandardAuthorizer)
	}
	policy := &acl.Policy{}
	switch text := strings.ToLower(v.str(allowEveryone)); text {
	case "", "false", "true":
		policy.AllowUnprotected = text == "true"
	default:
		return b.problem(allowEveryone, "it must be true or false")
	}
	for principal := range strings.SplitSeq(v.str(superUsers), ";") {
		if principal = strings.TrimSpace(principal); principal == "" {
			continue
		}
		if !strings.Contains(principal, ":") {
			return b.problem(superUsers, "%q has no principal type; write User:%s, and separate principals by semicolons", principal, principal)
		}
		if strings.Contains(principal, ",User:") || strings.Contains(principal, ", User:") {
			b.Warnings = append(b.Warnings, superUsers+" is separated by semicolons, so "+principal+" is one principal")
		}
		policy.SuperUsers = append(policy.SuperUsers, principal)
	}
	b.Authorizer = policy
	return nil
}
