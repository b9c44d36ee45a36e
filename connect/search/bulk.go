package search

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

const bulkPath = "/_bulk?filter_path=error,items.*.status,items.*.error.type,items.*.error.reason,items.*.error.caused_by.reason"

// sendBulk sends the first of the pending actions, and removes those that are settled.
func (s *sink) sendBulk(ctx context.Context, records []connect.Record) error {
	var body []byte
	n, most := 0, min(len(s.pending), s.task.Config.Int("batch.size"))
	for ; n < most && (n == 0 || len(body)+len(s.pending[n].lines) <= s.bulkBytes); n++ {
		body = append(body, s.pending[n].lines...)
	}
	resp, err := s.cluster.call(ctx, s.backoff, http.MethodPost, bulkPath, body)
	switch {
	case err != nil:
		return err
	case resp.Status == http.StatusRequestEntityTooLarge && n > 1:
		s.bulkBytes = len(body) / 2
		return nil
	case resp.Status == http.StatusRequestEntityTooLarge:
		r := &records[s.pending[0].record]
		s.pending = s.pending[1:]
		return s.task.Reject(ctx, r, fmt.Errorf("its document of %d bytes is over the server's http.max_content_length: %w", len(body), resp.Err()))
	case resp.Status == http.StatusUnauthorized || resp.Status == http.StatusForbidden:
		return fmt.Errorf("%w; check connection.username and connection.password, and that the user may send bulk requests", resp.Err())
	case !resp.OK():
		return resp.Err()
	}
	results, err := parseResults(resp.Body, n)
	if err != nil {
		return err
	}
	return s.settle(ctx, records, results)
}

// settle acts on the results of the first pending actions.
func (s *sink) settle(ctx context.Context, records []connect.Record, results []result) error {
	var again []action
	var cause error
	for i, res := range results {
		a := s.pending[i]
		switch res.outcome(a) {
		case outdated:
			s.conflicts.Inc()
			s.noteConflict(a, records[a.record].Origin, res.Error.Reason)
		case postponed:
			again, cause = append(again, a), res.err(a)
		case malformed:
			behavior := s.task.Config["behavior.on.malformed.documents"]
			if err := s.reject(ctx, &records[a.record], res.err(a), behavior == "warn" || behavior == "ignore"); err != nil {
				return err
			}
		case failed:
			return fmt.Errorf("%w; check the index and the user's privileges on it", res.err(a))
		}
	}
	if len(again) > 0 {
		again = dropSuperseded(again, s.pending, results)
	}
	if len(again) < len(results) {
		s.backoff.Progressed()
	}
	s.pending = s.pending[len(results)-len(again):]
	if copy(s.pending, again) == 0 {
		return nil
	}
	return s.backoff.Failed(cause, 0)
}

// dropSuperseded removes from again the actions whose document has got a higher version from sent.
// The server would ignore them too, but it forgets the version of a deleted document after
// index.gc_deletes, a minute by default, and a later retry would bring the document back.
func dropSuperseded(again, sent []action, results []result) []action {
	versions := map[target]int64{}
	for i, res := range results {
		if a := sent[i]; res.outcome(a) == written {
			versions[a.target] = max(versions[a.target], a.rank())
		}
	}
	return slices.DeleteFunc(again, func(a action) bool {
		version, ok := versions[a.target]
		return ok && version > a.rank()
	})
}

// A result is an item of a bulk response.
type result struct {
	Status int
	Error  struct {
		Type, Reason string
		CausedBy     struct{ Reason string } `json:"caused_by"`
	}
}

// parseResults returns the results of n actions, which the server reports in their order.
func parseResults(body []byte, n int) ([]result, error) {
	var response struct {
		Items []struct{ Index, Delete *result }
	}
	if err := json.Unmarshal(body, &response); err != nil {
		return nil, fmt.Errorf("the response to a bulk request cannot be read: %w; check connection.url", err)
	}
	var results []result
	for _, item := range response.Items {
		if item.Index != nil {
			results = append(results, *item.Index)
		} else if item.Delete != nil {
			results = append(results, *item.Delete)
		}
	}
	if len(results) != n {
		return nil, fmt.Errorf("the response to a bulk request has %d results for %d records; check connection.url", len(results), n)
	}
	return results, nil
}

type outcome int

const (
	written   outcome = iota
	outdated          // the document has this version or a higher one
	postponed         // the server may accept the action later
	malformed         // the server will never accept this document
	failed            // the fault is the index's or the user's, and no reason to drop a record
)

// documentErrors are the types of errors that concern a single document.
var documentErrors = []string{
	"mapper_parsing_exception", "document_parsing_exception", "mapper_exception", "strict_dynamic_mapping_exception",
	"illegal_argument_exception", "parse_exception", "json_parse_exception", "x_content_parse_exception", "not_x_content_exception",
}

// indexReasons mark the faults of an index that the servers report as an illegal_argument_exception:
// an alias without a write index, a data stream, and a missing ingest pipeline.
var indexReasons = []string{"no write index is defined", "only write ops with an op_type", "pipeline with id"}

// shardLimit marks a cluster that cannot create the index until it has more nodes or fewer shards. Some
// versions report that as an illegal_argument_exception.
var shardLimit = regexp.MustCompile(`^Validation Failed: .*this action would add \[\d+\] .*shards`)

func (r *result) outcome(a action) outcome {
	kind := r.Error.Type
	switch {
	case r.Status/100 == 2, a.delete && r.Status == http.StatusNotFound:
		return written
	case kind == "version_conflict_engine_exception":
		return outdated
	case temporary(r.Status), kind == "cluster_block_exception", shardLimit.MatchString(r.Error.Reason):
		return postponed
	case slices.ContainsFunc(indexReasons, func(start string) bool { return strings.HasPrefix(r.Error.Reason, start) }):
		return failed
	case r.Status == http.StatusBadRequest && slices.Contains(documentErrors, kind):
		return malformed
	}
	return failed
}

func (r *result) err(a action) error {
	text := fmt.Sprintf("index %q responded with %d %.100s: %.500s", a.target.Index, r.Status, r.Error.Type, r.Error.Reason)
	if cause := r.Error.CausedBy.Reason; cause != "" {
		text += fmt.Sprintf(": %.500s", cause)
	}
	return errors.New(text)
}
