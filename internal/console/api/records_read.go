package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/admin/filter"
	"github.com/moldau/moldau/internal/client/admin/records"
)

// RecordTopicParam names the topic of a record route.
type RecordTopicParam struct {
	Topic string `path:"topic" maxLength:"249" pattern:"^[a-zA-Z0-9._-]+$" patternDescription:"a topic name"`
}

// RecordScanParams select the records of a page, a tail or an export.
type RecordScanParams struct {
	RecordTopicParam
	RecordFormatParams
	From      string `query:"from" maxLength:"100" doc:"newest (the default), oldest, an offset, -N for the last N offsets of each partition, or a time: RFC 3339, a date, -15m, or @ and milliseconds since 1970"`
	Until     string `query:"until" maxLength:"100" doc:"Where each partition is taken to end, in either direction: an offset, -N or a time, as for from. It is exclusive."`
	Partition int32  `query:"partition" default:"-1" minimum:"-1" doc:"-1 is all partitions"`
	Filter    string `query:"filter" doc:"Text to search for in keys, values and headers, or an expression as for moldau cat --where, such as value.amount > 100"`
	Isolation string `query:"isolation" enum:"uncommitted,committed" default:"uncommitted" doc:"committed leaves out aborted transactions and stops before the first open one. uncommitted marks their records. A CSV export has aborted ones only if this is set."`
}

// A selection is the checked form of RecordScanParams.
type selection struct {
	query   records.Query
	filter  *filter.Filter // or nil
	warning string         // about from or until
}

func (p *RecordScanParams) selection(cursor string, limit int, budget time.Duration) (s selection, err error) {
	s.query = records.Query{Topic: p.Topic, Partition: p.Partition, Committed: p.Isolation == "committed", Cursor: cursor, Limit: limit, Budget: budget}
	switch from := p.From; from {
	case "", "newest":
		s.query.From, s.query.Backward = admin.Position{Kind: admin.BeforeEnd}, true
	case "oldest":
		s.query.From = admin.Position{Kind: admin.AtStart}
	default:
		if s.query.From, s.warning, err = admin.ParsePosition("from", from, time.Now()); err != nil {
			return s, statusErrorf(http.StatusUnprocessableEntity, "from %q: it must be newest, oldest, an offset, -N, "+
				"or a time such as 2026-01-31T12:00:00Z, 2026-01-31, -15m or @1769860800000", from)
		}
	}
	if p.Until != "" {
		until, warning, err := admin.ParsePosition("until", p.Until, time.Now())
		if err != nil {
			return s, statusErrorf(http.StatusUnprocessableEntity, "%v", err)
		}
		if from := s.query.From; from.Kind == until.Kind && from.Kind != admin.BeforeEnd && until.Value < from.Value {
			return s, statusErrorf(http.StatusUnprocessableEntity, "until %s is before from %s", p.Until, p.From)
		}
		s.query.Until, s.warning = &until, cmp.Or(s.warning, warning)
	}
	if strings.TrimSpace(p.Filter) != "" {
		if s.filter, err = filter.CompileSearch(p.Filter, filter.CompileBounded); err != nil {
			return s, statusErrorf(http.StatusUnprocessableEntity, "filter: %v; to search for this text, put it in quotes", err)
		}
	}
	return s, nil
}

// open starts the scan. ctx must last as long as that is used.
func (s selection) open(ctx context.Context, c *call, l *lens) (*records.Scan, error) {
	if s.filter != nil {
		s.query.Match = func(r *kgo.Record) (bool, error) { return l.match(ctx, s.filter, r) }
	}
	opening, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return c.recordCluster().Open(opening, s.query)
}

// ScanResult is what a page and an event of a tail have in common.
type ScanResult struct {
	Records          []Record `json:"records"`
	ScannedRecords   int64    `json:"scanned_records" doc:"Matching or not. Over the pages of a cursor, each record counts once."`
	ScannedBytes     int64    `json:"scanned_bytes" doc:"0 for a caller to whom a masking rule applies"`
	FilterErrors     int64    `json:"filter_errors" doc:"Records that were skipped because the filter cannot be evaluated for them"`
	FirstFilterError string   `json:"first_filter_error"`
	Warnings         []string `json:"warnings" doc:"What could not be read"`

	Search           string `json:"search,omitempty" doc:"The text that the filter was taken for, unless it is an expression"`
	ApproximateOrder bool   `json:"approximate_order,omitempty" doc:"Time ran out before all partitions were read, so the records are in order only within each partition"`

	Masked []string `json:"masked,omitempty" doc:"What is masked in this topic for the caller. The filter does not see it either."`
}

// page scans until the limit, the budget or the size of a page is reached.
func (s selection) page(ctx context.Context, c *call, l *lens, v RecordViewParams) (*records.Scan, ScanResult, error) {
	result := ScanResult{Records: []Record{}, Masked: l.policy.Of(s.query.Topic, nil).Targets()}
	scan, err := s.open(ctx, c, l)
	if err != nil {
		return nil, result, err
	}
	defer scan.Close()
	memory := budget.Memory.Hold(ctx)
	defer memory.Release() // the response counts from when it is written
	for size := 0; size < pageBytesMax; {
		r, err := scan.Next(ctx)
		if err != nil {
			return nil, result, err
		} else if r == nil {
			break
		}
		visible, err := l.show(ctx, r)
		if err != nil {
			return nil, result, err
		}
		shown, n := v.view(ctx, l, visible, scan.Transaction())
		result.Records, size = append(result.Records, shown), size+n
		if err := memory.Grow(ctx, int64(n)); err != nil {
			return nil, result, err
		}
	}
	if result.ApproximateOrder = scan.Unordered(); s.filter != nil {
		result.Search = s.filter.SearchText()
	}
	tally := scan.Tally()
	result.ScannedRecords, result.ScannedBytes, result.FilterErrors, result.FirstFilterError = tally.Records, tally.Bytes, tally.Errors, tally.FirstError
	if len(l.policy) > 0 { // a page of one record would tell the length of what is masked
		result.ScannedBytes = 0
	}
	result.Warnings = scan.Warnings()
	if warning := cmp.Or(s.warning, scan.Doubt()); warning != "" {
		result.Warnings = append(result.Warnings, warning)
	}
	return scan, result, nil
}

type listRecordsInput struct {
	RecordScanParams
	RecordViewParams
	Limit  int    `query:"limit" default:"50" minimum:"1" maximum:"10000"`
	Cursor string `query:"cursor" doc:"Of the previous page; it replaces from. Repeat the other parameters."`
}

// A RecordPage is one page of a scan.
type RecordPage struct {
	ScanResult
	Cursor *string `json:"cursor" doc:"For the next page; null at the end. A page can have fewer records than the limit, or none, and still have a cursor."`
}

func (rr *recordRoutes) list(ctx context.Context, c *call, in *listRecordsInput) (*RecordPage, error) {
	s, err := in.selection(in.Cursor, in.Limit, scanBudget)
	if err != nil {
		return nil, err
	}
	slot, err := rr.scans.Take(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer slot.Release()
	scan, result, err := s.page(ctx, c, newLens(ctx, c.schemas, in.RecordFormatParams), in.RecordViewParams)
	switch {
	case err != nil:
		return nil, err
	case scan.Partial() && !scan.More() && result.ScannedRecords == 0:
		return nil, errUnread(scan)
	case scan.Partial() || scan.More():
		return &RecordPage{result, new(scan.Cursor())}, nil
	}
	return &RecordPage{ScanResult: result}, nil
}

func errUnread(scan *records.Scan) error {
	return statusErrorf(http.StatusServiceUnavailable, "%s", strings.Join(scan.Warnings(), "; "))
}

// RecordPlaceParams name one record.
type RecordPlaceParams struct {
	RecordTopicParam
	Partition int32 `path:"partition" minimum:"0"`
	Offset    int64 `path:"offset" minimum:"0"`
}

func (p *RecordPlaceParams) read(ctx context.Context, c *call) (*kgo.Record, records.Transaction, error) {
	scan, err := c.recordCluster().Open(ctx, records.Query{Topic: p.Topic, Partition: p.Partition, From: admin.Position{Kind: admin.AtOffset, Value: p.Offset}, Limit: 1})
	if errors.Is(err, kerr.InvalidRequest) { // the partition does not exist
		return nil, "", statusErrorf(http.StatusNotFound, "%v", err)
	} else if err != nil {
		return nil, "", err
	}
	r, err := scan.Next(ctx)
	context.AfterFunc(ctx, scan.Close) // the record counts until the work for the request ends
	switch {
	case err != nil:
		return nil, "", err
	case r != nil && r.Offset == p.Offset:
		return r, scan.Transaction(), nil
	case len(scan.Warnings()) > 0:
		return nil, "", errUnread(scan)
	}
	return nil, "", statusErrorf(http.StatusNotFound, "partition %d of topic %q has no record at offset %d; it is not written yet, was deleted or compacted, or marks a transaction",
		p.Partition, p.Topic, p.Offset)
}

type getRecordInput struct {
	RecordFormatParams
	RecordPlaceParams
	RecordViewParams
}

func (rr *recordRoutes) get(ctx context.Context, c *call, in *getRecordInput) (*Record, error) {
	slot, err := rr.scans.Take(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer slot.Release()
	r, transaction, err := in.read(ctx, c)
	if err != nil {
		return nil, err
	}
	l := newLens(ctx, c.schemas, in.RecordFormatParams)
	visible, err := l.show(ctx, r)
	if err != nil {
		return nil, err
	}
	shown, _ := in.view(ctx, l, visible, transaction)
	return &shown, nil
}

func (rr *recordRoutes) download(part records.Part) func(context.Context, http.ResponseWriter, *RecordPlaceParams) error {
	return func(ctx context.Context, w http.ResponseWriter, in *RecordPlaceParams) error {
		return rr.withCall(ctx, rr.scans, requestTimeout, func(ctx context.Context, c *call) error {
			r, _, err := in.read(ctx, c)
			if err != nil {
				return err
			}
			visible, err := newLens(ctx, c.schemas, RecordFormatParams{}).show(ctx, r)
			if err != nil {
				return err
			}
			if visible.cover(part).masked != "" {
				return statusErrorf(http.StatusForbidden, "the %s is masked for you, so its bytes cannot be downloaded; read or export the record", part)
			}
			data := *part.Of(visible.Record)
			if data == nil {
				w.WriteHeader(http.StatusNoContent)
				return nil
			}
			setAttachment(w, "application/octet-stream", fmt.Sprintf("%s-%d-%d.%s", in.Topic, in.Partition, in.Offset, part))
			w.Header().Set("Content-Length", strconv.Itoa(len(data)))
			_, _ = streamWriter{w}.Write(data) // the length shows a client that it is incomplete
			return nil
		})
	}
}

// withCall runs the work of a rawRoute with a slot, the caller's clients and a timeout.
func (rr *recordRoutes) withCall(ctx context.Context, limit *budget.Limit, timeout time.Duration, work func(context.Context, *call) error) error {
	c, err := rr.api.acquire(ctx)
	if err != nil {
		return err
	}
	defer rr.api.clients.release(c)
	slot, err := limit.Take(ctx, 1)
	if err != nil {
		return err
	}
	defer slot.Release()
	if err := c.survey(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return work(ctx, c)
}
