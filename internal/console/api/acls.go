package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/acl"
)

func (a *API) aclRoutes() {
	const tag = "Security"
	route(a, operation{method: http.MethodGet, path: "/acls", id: "listACLs", tag: tag, summary: "List ACLs"}, listACLs)
	route(a, operation{method: http.MethodPost, path: "/acls", id: "createACLs", tag: tag, summary: "Create ACLs, which may exist already"}, createACLs)
	route(a, operation{method: http.MethodPost, path: "/acls/delete", id: "deleteACLs", tag: tag, summary: "Delete exactly these ACLs, if they exist"}, deleteACLs)
}

type aclList struct {
	Enabled bool        `json:"enabled" doc:"If false, the cluster has no authorizer, and every client may do everything."`
	ACLs    []admin.ACL `json:"acls" doc:"Sorted by principal."`
	Partial
}

type aclBatch struct {
	ACLs []admin.ACL `json:"acls" minItems:"1" maxItems:"1000"`
}

func listACLs(ctx context.Context, c *call, _ *struct{}) (*aclList, error) {
	rules, err := admin.ListACLs(ctx, c.anyBroker())
	if errors.Is(err, kerr.SecurityDisabled) {
		return &aclList{false, []admin.ACL{}, c.partial()}, nil
	}
	return &aclList{true, rules, c.partial()}, err
}

func createACLs(ctx context.Context, c *call, in *struct{ Body aclBatch }) (*aclBatch, error) {
	// Brokers store a rule that can never match, and a DENY that is meant to protect would not.
	for _, r := range in.Body.ACLs {
		if _, err := netip.ParseAddr(r.Host); err != nil && r.Host != acl.Wildcard {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "host %.100q: it must be one IP address, or *", r.Host)
		}
		if kind, name, _ := strings.Cut(r.Principal, ":"); kind == "" || name == "" || kind != "User" && strings.EqualFold(kind, "User") {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "principal %.100q: write it as TYPE:NAME, such as User:alice", r.Principal)
		}
	}
	return &in.Body, changeACLs(ctx, c, in.Body.ACLs, true)
}

func deleteACLs(ctx context.Context, c *call, in *struct{ Body aclBatch }) (*aclBatch, error) {
	return &in.Body, changeACLs(ctx, c, in.Body.ACLs, false)
}

// changeACLs makes the rules exist, or not.
func changeACLs(ctx context.Context, c *call, rules []admin.ACL, exist bool) error {
	for _, r := range rules {
		if err := checkLengths("a name in an ACL", r.Name, r.Principal, r.Host); err != nil {
			return err
		} else if r.Name == "" || r.Principal == "" || r.Host == "" || r.Operation == kmsg.ACLOperationUnknown {
			return statusErrorf(http.StatusUnprocessableEntity, "an ACL needs a resource_name, a principal, a host and a known operation")
		}
	}
	change := admin.DeleteACLs
	if exist {
		change = admin.CreateACLs
	}
	if done, err := change(ctx, c.anyBroker(), rules); err != nil && len(done) > 0 {
		return fmt.Errorf("only %d of %d ACLs were changed: %w", len(done), len(rules), err)
	} else if err != nil {
		return err
	}
	c.await(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		all, err := admin.ListACLs(ctx, broker)
		return !slices.ContainsFunc(rules, func(r admin.ACL) bool { return slices.Contains(all, r) != exist }), err
	})
	return nil
}
