package api

import (
	"context"
	"net/http"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/console/mask"
)

// A Caller is the identity with which the API works for a request.
type Caller struct {
	// Key is equal for two callers only if they have the same credentials. They then share a Kafka
	// client and a cache of schemas.
	Key string
	// Name is the user, for logs, and "" if there is no login.
	Name string
	// Kafka are the options of a client that finds the brokers and logs in as the caller.
	Kafka []kgo.Opt
	// Anonymous sends requests to the schema registry and to Connect, and Transport does so with the
	// caller's credentials.
	Anonymous, Transport http.RoundTripper
	// Masking has the rules that apply to the caller.
	Masking mask.Policy
}

type callerKey struct{}

// WithCaller returns the context for a request of c.
func WithCaller(ctx context.Context, c *Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// CallerOf returns the caller of a request, or nil if it has not logged in.
func CallerOf(ctx context.Context) *Caller {
	c, _ := ctx.Value(callerKey{}).(*Caller)
	return c
}
