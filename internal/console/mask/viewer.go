package mask

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// The prefixes of the principals in a rule.
const (
	UserPrefix  = "User:"
	groupPrefix = "Group:"
)

// A Viewer is what is known of a visitor. The zero value could be anybody.
type Viewer struct {
	// User is the name that the brokers have accepted, or "".
	User string
	// aliases are the other names in a token. A user may be able to choose them, so they exempt nobody.
	aliases []string
	groups  []string // nil if they are unknown
}

// aliasClaims are those from which brokers commonly take the principal.
var aliasClaims = []string{"sub", "preferred_username", "username", "email", "upn", "azp", "client_id"}

// ViewerOf returns the owner of an access token, which it does not verify: the token must have been
// accepted by the brokers, or have come from the provider. brokersClaim is the claim that the brokers
// take the user from, or "" if that is unknown.
func (r *Rules) ViewerOf(token, brokersClaim string) (v Viewer) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return v
	}
	var claims map[string]any // a struct would also take names in another letter case
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return v
	}
	v.User, _ = claim(claims, cmp.Or(r.userClaim, brokersClaim, "sub")).(string)
	v.groups = texts(claim(claims, cmp.Or(r.groupsClaim, "groups")))
	for _, name := range aliasClaims {
		v.aliases = append(v.aliases, texts(claims[name])...)
	}
	return v
}

// claim takes a name that is not there for a path, such as realm_access.roles.
func claim(claims map[string]any, name string) any {
	if value, ok := claims[name]; ok {
		return value
	}
	first, rest, _ := strings.Cut(name, ".")
	if inner, ok := claims[first].(map[string]any); ok {
		return claim(inner, rest)
	}
	return nil
}

// texts returns nil unless a claim is a string or a list of strings.
func texts(claim any) []string {
	if text, ok := claim.(string); ok {
		return []string{text}
	}
	list, ok := claim.([]any)
	if !ok {
		return nil
	}
	all := make([]string, len(list))
	for i := range list {
		if all[i], ok = list[i].(string); !ok {
			return nil
		}
	}
	return all
}

// AppliesTo reports whether v may be among those whom the rule is for, and is not known to be exempt.
func (r *Rule) AppliesTo(v Viewer) bool {
	return (len(r.For) == 0 || slices.ContainsFunc(r.For, v.mayBe)) && !slices.ContainsFunc(r.Except, v.is)
}

func (v Viewer) is(principal Entry) bool {
	if group, ok := strings.CutPrefix(principal.Text, groupPrefix); ok {
		return slices.Contains(v.groups, group)
	}
	return principal.Text == UserPrefix+v.User
}

func (v Viewer) mayBe(principal Entry) bool {
	_, name, _ := strings.Cut(principal.Text, ":")
	resembles := func(other string) bool {
		return strings.EqualFold(norm.NFKC.String(strings.Trim(name, "/")), norm.NFKC.String(strings.Trim(other, "/ \t")))
	}
	if strings.HasPrefix(principal.Text, UserPrefix) {
		return v.User == "" || resembles(v.User) || slices.ContainsFunc(v.aliases, resembles)
	}
	// Providers also write a group as a path, and several groups as one string.
	return v.groups == nil || slices.ContainsFunc(v.groups, func(group string) bool {
		pieces := strings.FieldsFunc(group, func(r rune) bool { return strings.ContainsRune("/, ", r) })
		return resembles(group) || slices.ContainsFunc(pieces, resembles)
	})
}
