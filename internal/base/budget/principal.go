package budget

import "context"

// A Principal is who work is done for. Work without one is the process's own, and is not held to a share.
type Principal struct {
	// Name is the same however a user has logged in. Before a login it stands for the address.
	Name string
	// IsAdmin reports whether the principal may use the reserves. It is called only once a share is
	// used up, and may block. Nil means no.
	IsAdmin func(context.Context) bool
}

// User returns the principal of a user, who is the same over Kafka's protocol and over HTTP.
func User(name string) Principal { return Principal{Name: "user:" + name} }

type principalKey struct{}

// WithPrincipal returns a context for work on behalf of p.
func WithPrincipal(ctx context.Context, p Principal) context.Context {
	return context.WithValue(ctx, principalKey{}, &p)
}

// HasPrincipal reports whether ctx works on behalf of a principal.
func HasPrincipal(ctx context.Context) bool { return principalOf(ctx) != nil }

// principalOf returns nil for the process's own work.
func principalOf(ctx context.Context) *Principal {
	p, _ := ctx.Value(principalKey{}).(*Principal)
	return p
}
