package api

import (
	"context"
	"mime"
	"net/http"
	"reflect"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/httpserver"
)

// Limits of the record routes. docs/reference/api.md lists them.
const (
	// scanBudget is how long a page is scanned for, and pageBytesMax how large it may get.
	scanBudget   = 2 * time.Second
	pageBytesMax = 4 << 20
	// decodeBytesMax is the largest key or value that is decoded with its schema.
	decodeBytesMax = 16 << 20

	// One user gets half of each.
	scansMax   = 16
	exportsMax = 4
	tailsMax   = 64
	writesMax  = 16
	// writeStallMax is how long a client may take to accept one write of a stream.
	writeStallMax = 30 * time.Second
)

// recordRoutes serves the routes that read and write records.
type recordRoutes struct {
	api                           *API
	scans, exports, tails, writes *budget.Limit
	tailReads                     *budget.Limit // for one tick of a tail, so that tails cannot take the scans' slots
}

func newSlots(n int64, what string) *budget.Limit {
	return budget.NewLimit(n, what, httpserver.SlotWait)
}

func (a *API) recordRoutes() {
	rr := &recordRoutes{
		api:   a,
		scans: newSlots(scansMax, "reads of records"), exports: newSlots(exportsMax, "exports"),
		tails: newSlots(tailsMax, "tails"), tailReads: newSlots(scansMax, "reads of records"), writes: newSlots(writesMax, "writes of records"),
	}
	a.records = rr
	get := func(path, id, summary string) operation {
		return operation{method: http.MethodGet, path: "/topics/{topic}" + path, id: id, tag: "Records", summary: summary}
	}
	const one = "/partitions/{partition}/records/{offset}"
	route(a, get("/records", "listRecords", "Read a page of records"), rr.list)
	route(a, get(one, "getRecord", "Read one record"), rr.get)
	for _, part := range []struct {
		records.Part
		id string
	}{{records.Key, "downloadKey"}, {records.Value, "downloadValue"}} {
		responses := rawResponses("The bytes, as an attachment", "application/octet-stream")
		responses["204"] = &huma.Response{Description: "The " + part.String() + " is null"}
		rawRoute(a, get(one+"/"+part.String(), part.id, "Download the "+part.String()+" of a record"), responses, rr.download(part.Part))
	}
	rawRoute(a, get("/export", "exportRecords", "Download records as JSON lines or CSV"),
		rawResponses("The records, as an attachment. If the export fails midway, the transfer is aborted.", jsonLinesType, "text/csv"), rr.export)
	a.schemaOf(TailEvent{})
	rawRoute(a, get("/tail", "tailRecords", "Follow a topic with server-sent events"),
		rawResponses("Events named records, whose data is a TailEvent, and at most one named error, whose data is an Error", "text/event-stream"), rr.tail)
	rr.produceRoute()
	rr.copyRoute()
}

// rawRoute registers a handler that writes its own response. It may return an error only before it has
// written anything, and must bound its own time.
func rawRoute[In any](a *API, op operation, responses map[string]*huma.Response, handle func(context.Context, http.ResponseWriter, *In) error) {
	described := op.describe()
	described.Responses = responses
	responses["default"] = a.jsonResponse("Error", httpserver.Error{})
	huma.Register(a.huma, described, func(ctx context.Context, in *In) (*huma.StreamResponse, error) {
		if op.changes() && a.cfg.ReadOnly {
			return nil, errReadOnly
		}
		return &huma.StreamResponse{Body: func(hc huma.Context) {
			_, w := humago.Unwrap(hc)
			err := handle(ctx, w, in)
			streamWriter{w}.extendDeadline() // a search may have been silent for longer
			if err != nil {
				writeStatusError(w, err)
			}
		}}, nil
	})
}

func (a *API) schemaOf(body any) *huma.Schema {
	return a.huma.OpenAPI().Components.Schemas.Schema(reflect.TypeOf(body), true, "")
}

func (a *API) jsonResponse(description string, body any) *huma.Response {
	return &huma.Response{Description: description, Content: map[string]*huma.MediaType{"application/json": {Schema: a.schemaOf(body)}}}
}

func rawResponses(description string, contentTypes ...string) map[string]*huma.Response {
	content := map[string]*huma.MediaType{}
	for _, t := range contentTypes {
		content[t] = &huma.MediaType{}
	}
	return map[string]*huma.Response{"200": {Description: description, Content: content}}
}

// A streamWriter gives each write a deadline of its own, in place of the server's for the whole response.
type streamWriter struct{ http.ResponseWriter }

func (w streamWriter) Write(p []byte) (n int, err error) {
	const piece = 256 << 10
	for len(p) > n && err == nil {
		w.extendDeadline()
		var written int
		written, err = w.ResponseWriter.Write(p[n:min(len(p), n+piece)])
		n += written
	}
	return n, err
}

func (w streamWriter) extendDeadline() {
	// Without support for deadlines there is none to extend.
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now().Add(writeStallMax))
}

func (w streamWriter) flush() error { return http.NewResponseController(w.ResponseWriter).Flush() }

func setAttachment(w http.ResponseWriter, contentType, filename string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": filename}))
}

// recordCluster returns the caller's way to the records.
func (c *call) recordCluster() records.Cluster {
	return records.Cluster{Client: c.client, Metadata: c.anyBroker()}
}

func (c *call) recordDecoder() *records.Decoder {
	return &records.Decoder{Registry: c.schemas, BytesMax: decodeBytesMax}
}
