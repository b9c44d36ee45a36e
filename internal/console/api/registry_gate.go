package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/schema"
)

// A registryGate is the transport with which the record routes fetch schemas. If the registry has no
// login, it applies the rule of one that has: a schema is for those who may describe the topic of a
// subject that has it. Whoever may read through /registry gets every schema.
type registryGate struct {
	registry *service
	call     *call
}

// schemaURL splits the URL of a schema into the registry's own, and a subject, an id or a GUID.
var schemaURL = regexp.MustCompile(`^([^?]*)/(?:subjects/([^/]+)/versions/[^/]+|schemas/(ids|guids)/([^/]+))$`)

// RoundTrip implements http.RoundTripper.
func (g registryGate) RoundTrip(req *http.Request) (*http.Response, error) {
	if g.call.caller.Name == "" {
		return g.call.caller.Transport.RoundTrip(req)
	}
	ctx := req.Context()
	parts := schemaURL.FindStringSubmatch(req.URL.Scheme + "://" + req.URL.Host + req.URL.EscapedPath())
	if parts == nil || req.Method != http.MethodGet {
		return nil, fmt.Errorf("%s %s is not a request for a schema", req.Method, req.URL.Path)
	}
	base, subject, kind, id := parts[1], parts[2], parts[3], parts[4]
	if required, err := g.registry.requiresLogin(ctx, g.call, base); err != nil {
		return nil, err
	} else if required {
		return g.call.caller.Transport.RoundTrip(req)
	}
	var holders []string
	var err error
	switch kind {
	case "ids":
		holders, err = g.holdersOfID(ctx, base, id, req.URL.Query().Get("subject"))
	case "guids":
		holders, err = g.holdersOfGUID(ctx, base, id)
	default:
		holders, err = g.resolve(ctx, base, subject, req.URL)
	}
	if err != nil {
		return nil, err
	}
	if allowed, err := g.allows(ctx, base, holders); err != nil {
		return nil, err
	} else if !allowed {
		return forbiddenSchema(req), nil
	}
	return g.call.caller.Transport.RoundTrip(req)
}

// get decodes the registry's response. It leaves into alone if the registry has no such thing.
func (g registryGate) get(ctx context.Context, base, target string, into any) error {
	resp, err := g.registry.send(ctx, g.call.caller.Transport, base, forwarded{kind: reads, method: http.MethodGet, target: target})
	switch {
	case err != nil:
		return err
	case resp.status >= http.StatusInternalServerError || resp.status == http.StatusTooManyRequests:
		return fmt.Errorf("the schema registry responded with status %d", resp.status)
	case resp.status != http.StatusOK:
		return nil
	}
	return json.Unmarshal(resp.body, into)
}

// resolve returns the subject of a request for a version, or the one that it is an alias of.
func (g registryGate) resolve(ctx context.Context, base, escapedSubject string, version *url.URL) ([]string, error) {
	var found struct{ Subject string }
	found.Subject, _ = url.PathUnescape(escapedSubject) // it is part of a valid path
	target := "/subjects/" + escapedSubject + "/versions/" + path.Base(version.Path) + "?deleted=true"
	err := g.get(ctx, base, target, &found)
	return []string{found.Subject}, err
}

// holdersOfID returns the subjects that have an id in the context of scope.
func (g registryGate) holdersOfID(ctx context.Context, base, id, scope string) (subjects []string, err error) {
	query := url.Values{"deleted": {"true"}}
	if scope != "" {
		query.Set("subject", scope)
	}
	err = g.get(ctx, base, "/schemas/ids/"+id+"/subjects?"+query.Encode(), &subjects)
	return subjects, err
}

func (g registryGate) holdersOfGUID(ctx context.Context, base, guid string) (subjects []string, err error) {
	var ids []sr.ContextID
	if err := g.get(ctx, base, "/schemas/guids/"+guid+"/ids", &ids); err != nil {
		return nil, err
	}
	for _, in := range ids {
		more, err := g.holdersOfID(ctx, base, fmt.Sprint(in.ID), schema.Qualify(in.Context, ""))
		if err != nil {
			return nil, err
		}
		subjects = append(subjects, more...)
	}
	return subjects, nil
}

// allows reports whether the caller may read a schema that these subjects have.
func (g registryGate) allows(ctx context.Context, base string, holders []string) (bool, error) {
	var guards []string
	for _, subject := range holders {
		guards = append(guards, schema.GuardingTopic(subject))
	}
	if slices.Sort(guards); len(guards) > 0 {
		topics, err := admin.FetchTopics(ctx, g.call.anyBroker(), slices.Compact(guards))
		if err != nil {
			return false, err
		}
		for _, t := range topics {
			if t.ErrorCode == 0 || t.ErrorCode == kerr.UnknownTopicOrPartition.Code || t.ErrorCode == kerr.LeaderNotAvailable.Code {
				return true, nil
			}
		}
	}
	err := g.registry.admit(ctx, g.call, base, reads)
	if err != nil && toStatusError(err).Code == http.StatusForbidden {
		return false, nil
	}
	return err == nil, err
}

// forbiddenSchema returns the response of a registry that denies req.
func forbiddenSchema(req *http.Request) *http.Response {
	const codeForbidden = 40301
	body, _ := json.Marshal(httpserver.Error{ // a number and a string cannot fail
		Code:    codeForbidden,
		Message: "no such schema is visible; it needs DESCRIBE on the topic that its subject is named after, or DESCRIBE_CONFIGS on the cluster",
	})
	return &http.Response{StatusCode: http.StatusForbidden, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(body)), Request: req}
}
