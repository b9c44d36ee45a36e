package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/danielgtaylor/huma/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
)

// Limits of one request. A header takes far more memory than JSON, and a schema's defaults can make a
// small value large.
const (
	produceRecordsMax = 10_000
	produceHeadersMax = 100_000
	produceBytesMax   = 2 * httpserver.BodyBytesMax
)

// A SchemaChoice names the schema that a key or value is encoded with.
type SchemaChoice struct {
	Subject string `json:"subject,omitempty" doc:"The default is TOPIC-key or TOPIC-value"`
	Version int32  `json:"version,omitempty" doc:"The default is the latest"`
	ID      int32  `json:"id,omitempty" doc:"In place of a version"`
	Message string `json:"message,omitempty" doc:"A Protobuf message; the default is the first"`
}

// NewRecord describes a produceInput in the OpenAPI document. The body is not parsed by huma, which would
// round large integers and insist on a Content-Type.
type NewRecord struct {
	Key         any               `json:"key,omitempty" doc:"A string is stored as its text, and other JSON as it is written"`
	KeyBase64   string            `json:"key_base64,omitempty"`
	Value       any               `json:"value,omitempty" doc:"As key; null is a tombstone. Either value or value_base64 is required."`
	ValueBase64 string            `json:"value_base64,omitempty"`
	Headers     []NewRecordHeader `json:"headers,omitempty"`
	Partition   int32             `json:"partition,omitempty" doc:"The default, -1, hashes the key as the Java client does"`
	TimestampMs int64             `json:"timestamp_ms,omitempty" doc:"The default is now"`
	KeySchema   *SchemaChoice     `json:"key_schema,omitempty" doc:"Encodes the key, which is then JSON or a string of JSON text"`
	ValueSchema *SchemaChoice     `json:"value_schema,omitempty" doc:"Likewise for the value"`
}

// A NewRecordHeader is a header of a NewRecord.
type NewRecordHeader struct {
	Name        string `json:"name"`
	NameBase64  string `json:"name_base64,omitempty" doc:"For a name that is not UTF-8; it takes precedence"`
	Value       any    `json:"value,omitempty"`
	ValueBase64 string `json:"value_base64,omitempty"`
}

// NewRecords is the body with several records.
type NewRecords struct {
	Records []NewRecord `json:"records" minItems:"1" maxItems:"10000"`
}

type produceInput struct {
	records.Input
	KeySchema   *SchemaChoice `json:"key_schema"`
	ValueSchema *SchemaChoice `json:"value_schema"`
}

// ProduceResult has the outcome of each record, in the order of the request.
type ProduceResult struct {
	Records []ProducedRecord `json:"records"`
}

// A ProducedRecord is the outcome of one record.
type ProducedRecord struct {
	Partition int32  `json:"partition"`
	Offset    *int64 `json:"offset" doc:"null if the record has failed"`
	Error     string `json:"error" doc:"Empty if the record was written"`

	MayBeDuplicated bool `json:"may_be_duplicated,omitempty" doc:"It was sent again after a change of leader, and the first attempt may be stored too"`
}

type produceRequest struct {
	RecordTopicParam
	RawBody []byte
}

func (rr *recordRoutes) produceRoute() {
	a := rr.api
	op := operation{
		method: http.MethodPost, path: "/topics/{topic}/records", id: "produceRecords", tag: "Records", summary: "Write one or more records",
		bodyBytesMax: httpserver.BodyBytesMax,
	}
	rawRoute(a, op, map[string]*huma.Response{
		"200": a.jsonResponse("All records were written", ProduceResult{}),
		"207": a.jsonResponse("Some records were written, and the others have an error", ProduceResult{}),
	}, rr.produce)
	a.huma.OpenAPI().Paths[Prefix+op.path].Post.RequestBody.Content = map[string]*huma.MediaType{
		"application/json": {Schema: &huma.Schema{AnyOf: []*huma.Schema{a.schemaOf(NewRecord{}), a.schemaOf(NewRecords{})}}},
	}
}

func (rr *recordRoutes) produce(ctx context.Context, w http.ResponseWriter, in *produceRequest) error {
	return rr.withCall(ctx, rr.writes, requestTimeout, func(ctx context.Context, c *call) error {
		all, err := rr.prepareRecords(ctx, c, in)
		if err != nil {
			return err
		}
		outcomes, err := c.recordCluster().Write(ctx, in.Topic, all)
		if err != nil {
			return err
		}
		return respondWithOutcomes(w, outcomes)
	})
}

// respondWithOutcomes returns the cause if no record was written.
func respondWithOutcomes(w http.ResponseWriter, outcomes []records.Outcome) error {
	var result ProduceResult
	var cause error
	written := false
	for i, o := range outcomes {
		if o.Err == nil {
			result.Records, written = append(result.Records, ProducedRecord{Partition: o.Partition, Offset: &o.Offset, MayBeDuplicated: o.Resent}), true
			continue
		}
		result.Records = append(result.Records, ProducedRecord{Partition: o.Partition, Error: o.Err.Error()})
		if cause == nil && !errors.Is(o.Err, records.ErrNotWritten) {
			cause = fmt.Errorf("record %d: %w", i+1, o.Err)
		}
	}
	if !written {
		return cause
	}
	w.Header().Set("Content-Type", "application/json")
	if cause != nil {
		w.WriteHeader(http.StatusMultiStatus)
	}
	_ = json.NewEncoder(w).Encode(result) // fails only if the client has gone
	return nil
}

// prepareRecords parses and encodes all records of a request.
func (rr *recordRoutes) prepareRecords(ctx context.Context, c *call, in *produceRequest) ([]*kgo.Record, error) {
	raws, err := splitRecords(in.RawBody)
	if err != nil {
		return nil, err
	}
	if countHeaders(raws) > produceHeadersMax {
		return nil, statusErrorf(http.StatusRequestEntityTooLarge, "the records have more than %d headers; send them in several requests", produceHeadersMax)
	}
	p := newPreparer(c, in.Topic)
	memory := budget.Memory.Hold(ctx)
	defer func() { context.AfterFunc(ctx, memory.Release) }()
	all, size := make([]*kgo.Record, len(raws)), 0
	for i, raw := range raws {
		if all[i], err = p.prepare(ctx, raw); err == nil {
			err = rr.api.checkUnmasked(all[i])
		}
		if err != nil {
			return nil, statusErrorf(prepareStatus(err), "record %d: %v; nothing was written", i+1, err)
		}
		if size += records.Size(all[i]); size > produceBytesMax {
			return nil, statusErrorf(http.StatusRequestEntityTooLarge, "the encoded records have more than %d MiB; send them in several requests", produceBytesMax>>20)
		}
		// The request has paid for records as large as its body. They are copied into batches.
		if err := memory.Resize(ctx, 2*int64(max(0, size-len(in.RawBody)))); err != nil {
			return nil, fmt.Errorf("the encoded records are too large: %w", err)
		}
	}
	return all, nil
}

// countHeaders leaves errors to the decoding of each record.
func countHeaders(raws []json.RawMessage) int {
	var all struct {
		Headers elementCount `json:"headers"`
	}
	for _, raw := range raws {
		_ = json.Unmarshal(raw, &all)
	}
	return int(all.Headers)
}

// An elementCount adds up the lengths of the JSON arrays that are decoded into it.
type elementCount int

func (n *elementCount) UnmarshalJSON(data []byte) error {
	var elements []struct{}             // which take no memory
	_ = json.Unmarshal(data, &elements) // an element of another type counts too
	*n += elementCount(len(elements))
	return nil
}

func prepareStatus(err error) int {
	if refusal := httpserver.LimitError(err); refusal != nil {
		return refusal.Code
	}
	response, _ := errors.AsType[*sr.ResponseError](err)
	switch {
	case errors.Is(err, serde.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return http.StatusServiceUnavailable
	case response != nil && (response.StatusCode == http.StatusUnauthorized || response.StatusCode == http.StatusForbidden):
		return http.StatusForbidden
	}
	return http.StatusUnprocessableEntity
}

const recordExample = `send a record such as {"key":"k","value":"v"}, or several as {"records":[...]}`

// splitRecords takes a sequence of JSON values, as in an export, each a record or a list of them.
func splitRecords(body []byte) ([]json.RawMessage, error) {
	var all []json.RawMessage
	decoder := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(body, []byte("\ufeff"))))
	for {
		var raw json.RawMessage
		err := decoder.Decode(&raw)
		switch {
		case errors.Is(err, io.EOF) && len(all) == 0:
			return nil, statusErrorf(http.StatusUnprocessableEntity, "the body has no record; %s", recordExample)
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			return nil, statusErrorf(http.StatusBadRequest, "the body is not JSON (%v); %s", err, recordExample)
		}
		if all, err = appendRecords(all, raw); err != nil {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "%v; %s", err, recordExample)
		}
		if len(all) > produceRecordsMax {
			return nil, statusErrorf(http.StatusRequestEntityTooLarge, "the body has more than %d records; send them in several requests", produceRecordsMax)
		}
	}
}

// appendRecords stops one past the limit, since a list of tiny values takes many times its bytes.
func appendRecords(all []json.RawMessage, raw json.RawMessage) ([]json.RawMessage, error) {
	var wrapper struct {
		Records json.RawMessage `json:"records"`
	}
	if json.Unmarshal(raw, &wrapper) == nil && wrapper.Records != nil {
		if err := records.UnmarshalInput(raw, &wrapper); err != nil {
			return nil, err
		}
		if raw = wrapper.Records; raw[0] != '[' {
			return nil, errors.New("records is not an array")
		}
	}
	if raw[0] != '[' {
		return append(all, raw), nil
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	_, err := decoder.Token()
	for err == nil && decoder.More() && len(all) <= produceRecordsMax {
		all = append(all, nil)
		err = decoder.Decode(&all[len(all)-1])
	}
	return all, err
}

// A preparer turns the JSON of one request into records.
type preparer struct {
	schemas  *serde.Registry // or nil
	topic    string
	encoders map[SchemaChoice]records.Encoder
}

func newPreparer(c *call, topic string) *preparer {
	return &preparer{schemas: c.schemas, topic: topic, encoders: map[SchemaChoice]records.Encoder{}}
}

func checkPartition(r *kgo.Record) error {
	if r.Partition < records.NoPartition {
		return fmt.Errorf("partition %d: it must be 0 or more, or -1 to partition by key", r.Partition)
	}
	return nil
}

func (p *preparer) prepare(ctx context.Context, raw json.RawMessage) (*kgo.Record, error) {
	var in produceInput
	if err := records.UnmarshalInput(raw, &in); errors.Is(err, records.ErrNotRecord) {
		return nil, fmt.Errorf("%w; %s", err, recordExample)
	} else if err != nil {
		return nil, err
	}
	r, err := in.Record(false)
	switch {
	case err != nil:
		return nil, err
	case in.Value == nil && in.ValueBase64 == nil:
		return nil, errors.New(`it has no value; for a tombstone, send "value":null`)
	}
	if err := checkPartition(r); err != nil {
		return nil, err
	}
	if err := p.encode(ctx, r, records.Key, in.KeySchema); err != nil {
		return nil, err
	}
	return r, p.encode(ctx, r, records.Value, in.ValueSchema)
}

func (p *preparer) encode(ctx context.Context, r *kgo.Record, part records.Part, choice *SchemaChoice) error {
	if choice == nil {
		return nil
	}
	choice.Subject = cmp.Or(choice.Subject, p.topic+"-"+part.String())
	encoder, ok := p.encoders[*choice]
	if !ok {
		s, err := p.find(ctx, *choice)
		if err != nil {
			return fmt.Errorf("%s_schema: %w", part, err)
		}
		encoder = records.Encoder{Schema: s, Message: choice.Message}
		p.encoders[*choice] = encoder
	}
	return encoder.Encode(ctx, r, part)
}

func (p *preparer) find(ctx context.Context, choice SchemaChoice) (*serde.Schema, error) {
	switch {
	case p.schemas == nil:
		return nil, records.ErrNoRegistry
	case choice.Subject == "." || choice.Subject == "..":
		return nil, fmt.Errorf("%q is not the name of a subject", choice.Subject)
	case choice.ID < 0 || choice.Version < serde.Latest:
		return nil, errors.New("an id and a version must be 1 or more")
	case choice.ID > 0 && choice.Version != 0:
		return nil, errors.New("id and version are both set; remove one")
	case choice.ID > 0:
		s, _, err := p.schemas.Open(ctx, choice.Subject, schema.AppendID(nil, int(choice.ID)))
		return s, err
	}
	return p.schemas.Version(ctx, choice.Subject, int(cmp.Or(choice.Version, serde.Latest)))
}
