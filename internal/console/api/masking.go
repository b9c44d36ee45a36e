package api

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/console/mask"
)

// An Exposure is what a route can do with the content of records, and so what it does for a masked
// caller: one to whom any rule applies.
type Exposure int

const (
	// NoRecords routes neither return nor move any.
	NoRecords Exposure = iota
	// ThroughLens routes read stored records, and pass each through a lens.
	ThroughLens
	// QuotesRecords routes have errors and configs of Connect, which askConnect withholds.
	QuotesRecords
	// AroundMasks routes are refused. They send records elsewhere, return their keys, change how they are
	// decoded, or give the caller other rights or another name.
	AroundMasks
)

// exposures has every route below Prefix. One that is missing is refused, and fails a test.
var exposures = map[Exposure][]string{
	ThroughLens: {
		"GET /topics/{topic}/records", "GET /topics/{topic}/export", "GET /topics/{topic}/tail",
		"GET /topics/{topic}/partitions/{partition}/records/{offset}", "POST /topics/{topic}/partitions/{partition}/records/{offset}/copy",
		"GET /topics/{topic}/partitions/{partition}/records/{offset}/key", "GET /topics/{topic}/partitions/{partition}/records/{offset}/value",
		"GET /queues/{queue}/dead-letters", "POST /queues/{queue}/redrive",
	},
	QuotesRecords: {
		"GET /cluster/health", "GET /flow", "GET /connect/connectors", "GET /connect/connectors/{name}", "GET /connect/connectors/{name}/config",
		"GET /connect/connectors/{name}/status", "GET /connect/connectors/{name}/tasks", "GET /connect/connectors/{name}/tasks/{task}/status",
		"POST /connect/connectors/{name}/restart", "POST /connect/connectors/{name}/tasks/{task}/restart",
		"GET /connect/connectors/{name}/snapshots", "GET /connect/tables", "GET /connect/tables/{name}", "DELETE /connect/tables/{name}",
	},
	AroundMasks: {
		"POST /acls", "POST /acls/delete", "PUT /users/{user}", "PATCH /brokers/{id}/configs",
		"POST /connect/connectors", "PUT /connect/connectors/{name}/config", "PATCH /connect/connectors/{name}/config",
		"PUT /connect/connector-plugins/{plugin}/config/validate", "POST /connect/connectors/{name}/snapshots", "POST /connect/tables",
		"GET /connect/connectors/{name}/offsets", "PATCH /connect/connectors/{name}/offsets",
		"PUT /registry/mode", "PUT /registry/mode/{subject}", "DELETE /registry/mode/{subject}",
		"DELETE /registry/subjects/{subject}", "DELETE /registry/subjects/{subject}/versions/{version}",
	},
	NoRecords: {
		"GET /acls", "GET /users", "DELETE /users/{user}", "GET /quotas", "PUT /quotas", "GET /masking",
		"GET /cluster", "GET /cluster/moves", "GET /brokers/{id}/configs", "GET /clients", "GET /history", "GET /transactions",
		"GET /groups", "GET /groups/{group}", "DELETE /groups/{group}", "GET /groups/{group}/history", "POST /groups/{group}/reset",
		"GET /links", "GET /links/{link}", "POST /links/{link}/pause", "POST /links/{link}/resume", "GET /links/{link}/topics/{topic}",
		// A dead letter names its topic, whose rules follow it to any dead-letter topic.
		"GET /queues", "GET /queues/{queue}", "DELETE /queues/{queue}", "GET /queues/{queue}/configs", "PATCH /queues/{queue}/configs",
		"GET /topics", "POST /topics", "GET /topics/{topic}", "DELETE /topics/{topic}", "GET /topics/{topic}/configs", "PATCH /topics/{topic}/configs",
		"GET /topics/{topic}/history", "POST /topics/{topic}/partitions", "POST /topics/{topic}/trim", "POST /topics/{topic}/records",
		"GET /deleted-topics", "POST /topics/{topic}/undelete", // which keeps the name

		"GET /connect/{$}", "GET /connect/health", "GET /connect/connector-plugins", "GET /connect/connector-plugins/{plugin}/config",
		"GET /connect/connectors/{name}/topics", "PUT /connect/connectors/{name}/topics/reset", "DELETE /connect/connectors/{name}",
		"PUT /connect/connectors/{name}/pause", "PUT /connect/connectors/{name}/resume", "PUT /connect/connectors/{name}/stop",
		"DELETE /connect/connectors/{name}/offsets",

		"GET /registry/schemas", "GET /registry/schemas/types", "GET /registry/schemas/ids/{id}", "GET /registry/schemas/ids/{id}/schema",
		"GET /registry/schemas/ids/{id}/subjects", "GET /registry/schemas/ids/{id}/versions", "GET /registry/schemas/guids/{guid}",
		"GET /registry/schemas/guids/{guid}/ids", "GET /registry/contexts", "GET /registry/subjects", "POST /registry/subjects/{subject}",
		"GET /registry/subjects/{subject}/metadata", "GET /registry/subjects/{subject}/versions", "POST /registry/subjects/{subject}/versions",
		"GET /registry/subjects/{subject}/versions/{version}", "GET /registry/subjects/{subject}/versions/{version}/schema",
		"GET /registry/subjects/{subject}/versions/{version}/referencedby", "GET /registry/mode", "GET /registry/mode/{subject}",
		"POST /registry/compatibility/subjects/{subject}/versions", "POST /registry/compatibility/subjects/{subject}/versions/{version}",
		"GET /registry/config", "PUT /registry/config", "DELETE /registry/config",
		"GET /registry/config/{subject}", "PUT /registry/config/{subject}", "DELETE /registry/config/{subject}",
	},
}

// Routes returns the routes of this kind, such as "GET /topics/{topic}". The caller must not change them.
func (e Exposure) Routes() []string { return exposures[e] }

var errAroundMasks = statusErrorf(http.StatusForbidden, "records are masked for you, and this request could get around that; ask somebody to whom no masking rule applies")

// policyOf returns the rules for the caller of a request. A call's own Caller may have older groups.
func policyOf(ctx context.Context) mask.Policy {
	if caller := CallerOf(ctx); caller != nil {
		return caller.Masking
	}
	return nil
}

// checkExposure refuses a masked caller the routes that are not known to be safe.
func (a *API) checkExposure(r *http.Request) error {
	if len(policyOf(r.Context())) == 0 {
		return nil
	}
	_, pattern := a.mux.Handler(r)
	if pattern == "/" { // noRoute
		return nil
	}
	route := strings.Replace(pattern, Prefix, "", 1)
	for _, safe := range []Exposure{NoRecords, ThroughLens, QuotesRecords} {
		if slices.Contains(safe.Routes(), route) {
			return nil
		}
	}
	return errAroundMasks
}

var errMaskAsData = errors.New("it has " + mask.Text + ", which stands for data that was masked; put the real data in its place")

// checkUnmasked keeps what somebody has copied from a masked record from becoming data. It applies to
// every caller of a console with rules, since a colleague can pass the text on.
func (a *API) checkUnmasked(r *kgo.Record) error {
	has := func(data []byte) bool { return bytes.Contains(data, []byte(mask.Text)) }
	inHeader := func(h kgo.RecordHeader) bool { return has(h.Value) }
	if a.cfg.Masking != nil && (has(r.Key) || has(r.Value) || slices.ContainsFunc(r.Headers, inHeader)) {
		return errMaskAsData
	}
	return nil
}
