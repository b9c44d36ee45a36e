package api

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/danielgtaylor/huma/v2"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/schema/jsontree"
)

const (
	jsonLinesType       = "application/jsonl"
	filterErrorsTrailer = "Moldau-Filter-Errors"
	// exportTimeout also bounds how long an export outlasts its caller's login.
	exportTimeout = 10 * time.Minute
)

type exportInput struct {
	RecordScanParams
	Format string `query:"format" default:"jsonl" enum:"jsonl,csv"`
	Limit  int    `query:"limit" default:"100000" minimum:"1" maximum:"10000000"`
	Cursor string `query:"cursor" doc:"Of a page; it replaces from"`
	Strict bool   `query:"strict" doc:"Fail at a record on which the filter fails. By default it is left out, and counted in the trailer Moldau-Filter-Errors."`

	isolationGiven bool
	limitGiven     bool
}

// Resolve implements huma.Resolver.
func (in *exportInput) Resolve(ctx huma.Context) []error {
	in.isolationGiven = ctx.Query("isolation") != ""
	in.limitGiven = ctx.Query("limit") != ""
	return nil
}

// export responds only once it has the first record, so that most failures get a status.
func (rr *recordRoutes) export(ctx context.Context, w http.ResponseWriter, in *exportInput) error {
	limit := in.Limit
	if !in.limitGiven {
		limit++ // to see whether the default cuts the export short
	}
	s, err := in.selection(in.Cursor, limit, 0)
	if err != nil {
		return err
	}
	s.query.Exhaustive = true
	ctx, cancel := httpserver.StreamContext(ctx)
	defer cancel()
	return rr.withCall(ctx, rr.exports, exportTimeout, func(ctx context.Context, c *call) error {
		e := &exporter{out: bufio.NewWriterSize(streamWriter{w}, 64<<10), lens: newLens(ctx, c.schemas, in.RecordFormatParams), strict: in.Strict, left: in.Limit}
		e.marks = in.Format != "csv" || in.isolationGiven && in.Isolation == "uncommitted"
		if e.scan, err = s.open(ctx, c, e.lens); err != nil {
			return err
		}
		defer e.scan.Close()
		if doubt := e.scan.Doubt(); doubt != "" { // a file has no place for a warning
			return statusErrorf(http.StatusUnprocessableEntity, "%s", doubt)
		}
		first, err := e.next(ctx)
		if err != nil {
			return err
		}
		write, contentType := e.writeLine, jsonLinesType
		if in.Format == "csv" {
			write, contentType = e.writeRow, "text/csv; charset=utf-8"
			e.out.WriteString(csvHeading + e.lastCell("transaction") + "\r\n")
		}
		setAttachment(w, contentType, in.Topic+"."+in.Format)
		w.Header().Set("Trailer", filterErrorsTrailer)
		if err := e.run(ctx, first, write); err != nil {
			// The line is for who has ignored the aborted transfer. It is neither JSON nor a whole row.
			fmt.Fprintf(e.out, "EXPORT INCOMPLETE: %s\n", csvField(toStatusError(err).Message))
			_ = cmp.Or(e.out.Flush(), streamWriter{w}.flush()) // the client may be gone
			panic(http.ErrAbortHandler)
		}
		w.Header().Set(filterErrorsTrailer, strconv.FormatInt(e.scan.Tally().Errors, 10))
		return nil
	})
}

type exporter struct {
	scan   *records.Scan
	lens   *lens
	out    *bufio.Writer // remembers its first error
	strict bool
	left   int // of the limit
	// marks says that the file has a place for a record's transaction. Without one, aborted records are left out.
	marks bool
}

func (e *exporter) run(ctx context.Context, r *kgo.Record, write func(context.Context, visibleRecord) error) error {
	memory := budget.Memory.Hold(ctx)
	defer memory.Release()
	for r != nil {
		visible, err := e.lens.show(ctx, r)
		if err == nil {
			err = memory.Resize(ctx, lineCost(visible.Record))
		}
		if err != nil {
			return fmt.Errorf("offset %d of partition %d: %w", r.Offset, r.Partition, err)
		}
		if err = write(ctx, visible); err != nil {
			return err
		}
		if r, err = e.next(ctx); err != nil {
			return err
		}
	}
	return e.out.Flush()
}

// lineCost returns about the memory for writing r: a copy as text, and its escaped form in a buffer that grows.
func lineCost(r *kgo.Record) int64 {
	const smallBytes = 16 << 10
	cost := kclient.Cost(r)
	if cost <= smallBytes {
		return 0
	}
	escaped := jsontree.EscapedLen(r.Key) + jsontree.EscapedLen(r.Value)
	for _, h := range r.Headers {
		escaped += jsontree.EscapedLen(h.Key) + jsontree.EscapedLen(h.Value)
	}
	return int64(cost + 2*escaped)
}

// next fails if anything could not be read, because a file has no place for warnings.
func (e *exporter) next(ctx context.Context) (*kgo.Record, error) {
	r, err := e.nextWithinLimit(ctx)
	for r != nil && !e.marks && e.scan.Transaction() == records.Aborted {
		r, err = e.nextWithinLimit(ctx)
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return nil, statusErrorf(http.StatusGatewayTimeout, "the export took more than %v; narrow it, or use moldau cat", exportTimeout)
	case err == nil && len(e.scan.Warnings()) > 0:
		return nil, errUnread(e.scan)
	case err == nil && e.lens.decoder.Outage() != nil && e.scan.Tally().Errors > 0:
		return nil, fmt.Errorf("the filter cannot see the fields of some records: %w", e.lens.decoder.Outage())
	case err == nil && e.strict && e.scan.Tally().Errors > 0:
		return nil, statusErrorf(http.StatusUnprocessableEntity, "the filter fails at %s", e.scan.Tally().FirstError)
	}
	return r, err
}

// nextWithinLimit fails at a record beyond the limit, which the scan returns only if the caller has set none.
func (e *exporter) nextWithinLimit(ctx context.Context) (*kgo.Record, error) {
	r, err := e.scan.Next(ctx)
	if r != nil && e.left == 0 {
		return nil, statusErrorf(http.StatusUnprocessableEntity, "more records match than the default limit allows; set limit, or narrow the export")
	}
	e.left--
	return r, err
}

func (e *exporter) writeLine(ctx context.Context, r visibleRecord) error {
	line, _ := e.lens.decoderOf(r).Line(ctx, r.Record) // what cannot be decoded is there as bytes
	line.Masked = r.isMasked()
	if r.key.schemaID > 0 {
		line.KeySchemaID, line.KeyDecoded = r.key.schemaID, r.Key
	}
	if r.value.schemaID > 0 {
		line.ValueSchemaID, line.ValueDecoded = r.value.schemaID, r.Value
	}
	if t := e.scan.Transaction(); t != records.Committed {
		line.Transaction = t
	}
	encoder := json.NewEncoder(e.out)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(line)
}

// csvHeading starts with a byte order mark, without which Excel does not read UTF-8.
const csvHeading = "\ufeffpartition,offset,timestamp,key,value,headers,key_format,value_format"

// lastCell returns the cell of the column transaction with its comma, if the file has that column.
func (e *exporter) lastCell(text string) string {
	if !e.marks {
		return ""
	}
	return "," + text
}

func (e *exporter) writeRow(ctx context.Context, r visibleRecord) error {
	key, keyFormat := e.cell(ctx, r, records.Key)
	value, valueFormat := e.cell(ctx, r, records.Value)
	var headers []byte
	if len(r.Headers) > 0 {
		headers, _ = json.Marshal(records.NewLine(&kgo.Record{Headers: r.Headers}).Headers) // strings cannot fail
	}
	_, err := fmt.Fprintf(e.out, "%d,%d,%s,%s,%s,%s,%s,%s%s\r\n", r.Partition, r.Offset, csvTime(r.Timestamp),
		csvField(key), csvField(value), csvField(string(headers)), keyFormat, valueFormat, e.lastCell(string(e.scan.Transaction())))
	return err
}

// csvTime leaves the cell empty for -1, with which Kafka says that a record has no timestamp.
func csvTime(t time.Time) string {
	if t.UnixMilli() == -1 {
		return ""
	}
	return t.UTC().Format("2006-01-02T15:04:05.000Z")
}

func (e *exporter) cell(ctx context.Context, r visibleRecord, p records.Part) (text, format string) {
	data := *p.Of(r.Record)
	if data == nil {
		return "", "null"
	}
	if r.cover(p).masked != "" {
		return string(data), "masked"
	}
	decoder := e.lens.decoderOf(r)
	var decoded *records.Decoded
	if d, ok := decoder.Decode(ctx, r.Record, p); ok {
		decoded = &d
	}
	format, plain := asText(data, decoder.Format(p), decoded)
	if format == formatBinary {
		return base64.StdEncoding.EncodeToString(data), "base64"
	}
	return string(plain), format
}

// csvField quotes text, and puts an apostrophe before whatever a spreadsheet could take for a formula.
// One that splits at semicolons or tabs, as in much of Europe, does not see our quotes, so a cell can
// also start after those and after a line end.
func csvField(text string) string {
	if digits := strings.TrimPrefix(text, "-"); strings.Trim(digits, "0123456789") == "" && len(digits) <= 15 && (digits != "" || text == "") {
		return text
	}
	var b strings.Builder
	b.WriteByte('"')
	cellStart := true
	for _, c := range text {
		if cellStart && strings.ContainsRune("=+-@＝＋－＠", c) {
			b.WriteByte('\'')
		}
		if c == '"' {
			b.WriteByte('"')
		}
		b.WriteRune(c)
		cellStart = c == ';' || c == '\t' || c == '\r' || c == '\n' || cellStart && (c == '"' || unicode.IsSpace(c))
	}
	b.WriteByte('"')
	return b.String()
}
