package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/httpserver"
)

// RecordChanges describes a copyInput in the OpenAPI document.
type RecordChanges struct {
	NewRecord
	KeepKeySchema   bool `json:"keep_key_schema,omitempty" doc:"Encodes the new key, which is JSON, with the schema of the original's"`
	KeepValueSchema bool `json:"keep_value_schema,omitempty" doc:"Likewise for the value"`
	AllowAborted    bool `json:"allow_aborted,omitempty" doc:"Copies the record even if its transaction is aborted or pending"`
}

type copyInput struct {
	produceInput
	KeepKeySchema   bool `json:"keep_key_schema"`
	KeepValueSchema bool `json:"keep_value_schema"`
	AllowAborted    bool `json:"allow_aborted"`
}

type copyRequest struct {
	RecordPlaceParams
	RawBody []byte
}

func (rr *recordRoutes) copyRoute() {
	a := rr.api
	op := operation{
		method: http.MethodPost, path: "/topics/{topic}/partitions/{partition}/records/{offset}/copy", id: "copyRecord", tag: "Records",
		summary: "Write a record again; what the body leaves out keeps its bytes", bodyBytesMax: httpserver.BodyBytesMax,
	}
	rawRoute(a, op, map[string]*huma.Response{"200": a.jsonResponse("The copy was written", ProduceResult{})}, rr.copy)
	a.huma.OpenAPI().Paths[Prefix+op.path].Post.RequestBody.Content = map[string]*huma.MediaType{
		"application/json": {Schema: a.schemaOf(RecordChanges{})},
	}
}

func (rr *recordRoutes) copy(ctx context.Context, w http.ResponseWriter, req *copyRequest) error {
	return rr.withCall(ctx, rr.writes, requestTimeout, func(ctx context.Context, c *call) error {
		in, err := parseCopyInput(req.RawBody)
		if err != nil {
			return err
		}
		if in.Topic != "" && in.Topic != req.Topic {
			return statusErrorf(http.StatusUnprocessableEntity, "a copy stays in the topic of its original; leave out topic")
		}
		original, transaction, err := req.read(ctx, c)
		if err != nil {
			return err
		}
		if (transaction == records.Aborted || transaction == records.Pending) && !in.AllowAborted {
			return statusErrorf(http.StatusConflict, `the record's transaction is %s, and all consumers would read a copy; to write it anyway, send "allow_aborted":true`, transaction)
		}
		if err := in.checkMasked(ctx, c, original); err != nil {
			return err
		}
		r, err := in.apply(ctx, c, original)
		if err == nil && in.changesContent() {
			err = rr.api.checkUnmasked(r)
		}
		if err != nil {
			return statusErrorf(prepareStatus(err), "%v; nothing was written", err)
		}
		outcomes, err := c.recordCluster().Write(ctx, req.Topic, []*kgo.Record{r})
		if err != nil {
			return err
		}
		return respondWithOutcomes(w, outcomes)
	})
}

func parseCopyInput(body []byte) (*copyInput, error) {
	body = bytes.TrimSpace(withoutBOM(body))
	if !json.Valid(body) {
		return nil, statusErrorf(http.StatusBadRequest, "the body is not JSON; send {} for an exact copy")
	}
	if countHeaders([]json.RawMessage{body}) > produceHeadersMax {
		return nil, statusErrorf(http.StatusRequestEntityTooLarge, "the record has more than %d headers", produceHeadersMax)
	}
	in := new(copyInput)
	if err := records.UnmarshalInput(body, in); err != nil {
		return nil, statusErrorf(http.StatusUnprocessableEntity, "%v", err)
	}
	return in, nil
}

func (in *copyInput) changesContent() bool {
	return in.Key != nil || in.KeyBase64 != nil || in.Value != nil || in.ValueBase64 != nil || in.Headers != nil
}

// checkMasked allows only an exact copy of a masked record. An edit would lose what the caller cannot
// see, and with other headers the same bytes could get another schema or other rules.
func (in *copyInput) checkMasked(ctx context.Context, c *call, original *kgo.Record) error {
	visible, err := newLens(ctx, c.schemas, RecordFormatParams{}).show(ctx, original)
	if err == nil && visible.isMasked() && in.changesContent() {
		return statusErrorf(http.StatusForbidden, "the record is masked for you, so a copy cannot have another key, value or headers; send {} for an exact copy")
	}
	return err
}

// A partChange is what a copyInput says of the key or the value.
type partChange struct {
	part       records.Part
	given      bool
	schema     *SchemaChoice
	keepSchema bool
}

// apply returns the copy. It stays in the original's partition, unless its key or partition is given.
func (in *copyInput) apply(ctx context.Context, c *call, original *kgo.Record) (*kgo.Record, error) {
	r, err := in.Record(false)
	if err != nil {
		return nil, err
	}
	key := partChange{part: records.Key, given: in.Key != nil || in.KeyBase64 != nil, schema: in.KeySchema, keepSchema: in.KeepKeySchema}
	value := partChange{part: records.Value, given: in.Value != nil || in.ValueBase64 != nil, schema: in.ValueSchema, keepSchema: in.KeepValueSchema}
	if in.Headers == nil {
		r.Headers = original.Headers
	}
	if in.Partition == nil && !key.given {
		r.Partition = original.Partition
	}
	if err := checkPartition(r); err != nil {
		return nil, err
	}
	if err := key.apply(ctx, c, original, r); err != nil {
		return nil, err
	}
	return r, value.apply(ctx, c, original, r)
}

func (p partChange) apply(ctx context.Context, c *call, original, r *kgo.Record) error {
	switch {
	case p.schema != nil && p.keepSchema:
		return fmt.Errorf("%s_schema and keep_%[1]s_schema are both set; remove one", p.part)
	case p.schema != nil && !p.given:
		return fmt.Errorf("%s_schema needs a new %[1]s", p.part)
	case !p.given:
		*p.part.Of(r) = *p.part.Of(original)
		return nil
	case p.keepSchema:
		return c.recordDecoder().EncodeLike(ctx, original, r, p.part)
	}
	return newPreparer(c, original.Topic).encode(ctx, r, p.part, p.schema)
}
