package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/admin/filter"
	"github.com/moldau/moldau/internal/client/admin/records"
)

const (
	letterTextBytesMax = 4 << 10
	// letterStepTimeout bounds each fetch and write, and letterScanTimeout a list or a redrive.
	letterStepTimeout = 5 * time.Second
	letterScanTimeout = 8 * time.Second
)

// A letterScan is the letters of a queue, with a client of their own.
type letterScan struct {
	*admin.DeadLetters // nil if the queue has no dead-letter topic
	queue              admin.Queue
	client             *kgo.Client
	lens               *lens

	filterErrors int
	firstError   error
	withheld     int // letters that a masked caller may not redrive
}

// openLetters returns a scan, whose client the caller must close. expression may be empty.
func openLetters(ctx context.Context, c *call, queue, expression string) (_ *letterScan, err error) {
	var compiled *filter.Filter
	if expression != "" {
		if compiled, err = filter.CompileSearch(expression, filter.CompileBounded); err != nil {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "filter: %v", err)
		}
	}
	s := &letterScan{lens: newLens(ctx, c.schemas, RecordFormatParams{KeyFormat: records.Text, ValueFormat: records.Text})}
	if s.queue.Group, err = findGroup(ctx, c, admin.DescribeShareGroups, queue); err != nil {
		return nil, err
	}
	if err := s.queue.ReadSettings(ctx, c.client); err != nil {
		return nil, err
	}
	if s.client, err = c.newSharedClient(admin.RedriveOptions()...); err != nil {
		return nil, err
	}
	if s.queue.DeadLetterTopic == "" || s.queue.DeadLetterTopicMissing {
		return s, nil
	}
	if s.DeadLetters, err = admin.OpenDeadLetters(ctx, s.client, &s.queue, letterStepTimeout); err != nil {
		s.client.Close()
		return nil, err
	}
	if compiled != nil {
		s.Select = func(r *kgo.Record) (bool, error) { return s.matches(ctx, compiled, r), nil }
	}
	return s, nil
}

func (s *letterScan) matches(ctx context.Context, f *filter.Filter, r *kgo.Record) bool {
	match, err := s.lens.match(ctx, f, r)
	if err != nil {
		if s.filterErrors++; s.firstError == nil {
			s.firstError = fmt.Errorf("offset %d of partition %d: %w", r.Offset, r.Partition, err)
		}
	}
	return match && err == nil
}

// filterWarning is nil if the filter could evaluate every letter.
func (s *letterScan) filterWarning() error {
	if s.firstError == nil {
		return nil
	}
	return fmt.Errorf("the filter could not evaluate %s, first at %w", prose.Count(s.filterErrors, "letter"), s.firstError)
}

// keepMasks narrows a masked caller's redrive to the letters that stay masked. A record loses the headers
// that name its earlier topics, and a forged letter could test a guess against a stored record.
func (s *letterScan) keepMasks() {
	policy, selects := s.lens.policy, s.Select
	if len(policy) == 0 {
		return
	}
	s.Select = func(r *kgo.Record) (bool, error) {
		if selects != nil {
			if selected, err := selects(r); !selected {
				return false, err
			}
		}
		l := admin.NewLetter(r)
		keeps := l.ByBroker() && len(policy.Of(l.Source.Topic, r.Headers)) == len(policy.Of(l.Source.Topic, nil))
		if !keeps {
			s.withheld++
		}
		return keeps, nil
	}
}

func (s *letterScan) withheldWarning() error {
	if s.withheld == 0 {
		return nil
	}
	return fmt.Errorf("%s stayed dead, because records are masked for you: only others can redrive a letter that a client may have written, "+
		"or whose record would lose its mask", prose.Count(s.withheld, "letter"))
}

type listLettersInput struct {
	InQueue
	Limit           int    `query:"limit" default:"100" minimum:"1" maximum:"1000"`
	Filter          string `query:"filter" doc:"An expression, as for reading records."`
	IncludeRedriven bool   `query:"include_redriven" doc:"Include the letters that have been redriven."`
}

type deadLetterList struct {
	DeadLetterTopic string       `json:"dead_letter_topic" doc:"Empty if the queue has none."`
	Letters         []deadLetter `json:"letters" doc:"Partition by partition, oldest first."`
	More            bool         `json:"more" doc:"The scan ended early, at the limit or as the warnings say."`
	Partial
}

type deadLetter struct {
	Partition       int32   `json:"partition" doc:"In the dead-letter topic, as offset is."`
	Offset          int64   `json:"offset"`
	TimestampMs     int64   `json:"timestamp_ms"`
	SourceTopic     string  `json:"source_topic"`
	SourcePartition *int32  `json:"source_partition"`
	SourceOffset    *int64  `json:"source_offset"`
	Deliveries      *int64  `json:"deliveries"`
	Reason          string  `json:"reason"`
	Key             *string `json:"key" doc:"The first 4 KiB as text; null if the letter has no copy of it."`
	Value           *string `json:"value" doc:"Like key. The routes for records return all of it, decoded."`
	Truncated       bool    `json:"truncated" doc:"The key or the value is longer."`
	Masked          bool    `json:"masked,omitempty" doc:"Something in the letter is masked for the caller."`
}

var errEnoughLetters = errors.New("the limit is reached")

func (a *API) listDeadLetters(ctx context.Context, c *call, in *listLettersInput) (*deadLetterList, error) {
	slot, err := a.records.scans.Take(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer slot.Release()
	scan, err := openLetters(ctx, c, in.Queue, in.Filter)
	if err != nil {
		return nil, err
	}
	defer scan.client.Close()
	list := &deadLetterList{DeadLetterTopic: scan.queue.DeadLetterTopic, Letters: []deadLetter{}}
	if scan.DeadLetters == nil {
		list.Partial = c.partial(errors.New(scan.queue.Warning()))
		return list, nil
	}
	ctx, cancel := context.WithTimeout(ctx, letterScanTimeout)
	defer cancel()
	scan.IncludeRedriven = in.IncludeRedriven
	err = scan.Each(ctx, func(l *admin.Letter) error {
		if len(list.Letters) == in.Limit {
			return errEnoughLetters
		}
		visible, err := scan.lens.show(ctx, l.Record)
		if err != nil {
			return err
		}
		list.Letters = append(list.Letters, newDeadLetter(visible))
		return nil
	})
	switch list.More = err != nil; {
	case err == nil || errors.Is(err, errEnoughLetters):
		err = nil
	case ctx.Err() != nil:
		err = fmt.Errorf("the scan ended after %v; moldau dlq peek reads all letters", letterScanTimeout)
	case len(list.Letters) == 0:
		return nil, err
	}
	list.Partial = c.partial(err, scan.filterWarning(), scan.DeletedWarning())
	return list, nil
}

func newDeadLetter(r visibleRecord) deadLetter {
	l := admin.NewLetter(r.Record)
	d := deadLetter{
		Partition: l.Partition, Offset: l.Offset, TimestampMs: l.Timestamp.UnixMilli(),
		SourceTopic: *letterText([]byte(l.Source.Topic)), Reason: *letterText([]byte(l.Reason)),
		Truncated: max(len(l.Key), len(l.Value)) > letterTextBytesMax, Masked: r.isMasked(),
	}
	if l.Key != nil {
		d.Key = letterText(l.Key)
	}
	if l.Value != nil {
		d.Value = letterText(l.Value)
	}
	if l.Source.Partition >= 0 {
		d.SourcePartition = new(l.Source.Partition)
	}
	if l.SourceOffset >= 0 {
		d.SourceOffset = new(l.SourceOffset)
	}
	if n, err := strconv.ParseInt(l.Deliveries, 10, 64); err == nil {
		d.Deliveries = &n
	}
	return d
}

func letterText(b []byte) *string {
	return new(strings.ToValidUTF8(string(b[:min(len(b), letterTextBytesMax)]), "\ufffd"))
}

type redriveRequest struct {
	AllowUnverified bool        `json:"allow_unverified,omitempty" doc:"Also redrive letters that a client may have written, though ACLs are on, and those without a copy that cannot prove which record they stand for."`
	AllowAborted    bool        `json:"allow_aborted,omitempty" doc:"Also redrive records of transactions that are not known to be committed."`
	AllowStale      bool        `json:"allow_stale,omitempty" doc:"Also redrive to a compacted topic if the key has a newer record or was deleted."`
	Filter          string      `json:"filter,omitempty" doc:"An expression, as for reading records. The default is all letters that have not been redriven."`
	DryRun          dryRunField `json:"dry_run,omitempty" doc:"Count the letters without writing them."`
}

type redriveInput struct {
	InQueue
	Body redriveRequest
}

func (in *redriveInput) dryRun() bool { return bool(in.Body.DryRun) }

type redriveResult struct {
	admin.Redriven
	More bool `json:"more" doc:"It ended early, as the warnings say. Another request goes on with the letters that are left."`
	Partial
}

func (a *API) redrive(ctx context.Context, c *call, in *redriveInput) (*redriveResult, error) {
	if !in.dryRun() { // two runs at once would both write each letter
		// First, or a caller without rights could keep the queue's turn from others.
		if _, err := findGroup(ctx, c, admin.DescribeShareGroups, in.Queue); err != nil {
			return nil, err
		}
		if _, running := a.redriving.LoadOrStore(in.Queue, true); running {
			return nil, statusErrorf(http.StatusConflict, "another redrive of queue %q is running", in.Queue)
		}
		defer a.redriving.Delete(in.Queue)
	}
	slot, err := a.records.scans.Take(ctx, 1)
	if err != nil {
		return nil, err
	}
	defer slot.Release()
	scan, err := openLetters(ctx, c, in.Queue, in.Body.Filter)
	if err != nil {
		return nil, err
	}
	defer scan.client.Close()
	if scan.DeadLetters == nil {
		return nil, statusErrorf(http.StatusConflict, "%s", scan.queue.Warning())
	}
	if err := admin.ReadLag(ctx, c.client, []*admin.Group{scan.queue.Group}); err != nil { // for the partitions that it reads
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, letterScanTimeout)
	defer cancel()
	scan.AllowUnverified = in.Body.AllowUnverified
	scan.AllowAborted = in.Body.AllowAborted
	scan.AllowStale = in.Body.AllowStale
	scan.keepMasks()
	done, err := scan.Redrive(ctx, in.dryRun())
	if errors.Is(err, admin.ErrReplaced) { // another request would not repair that
		return nil, statusErrorf(http.StatusConflict, "the redrive has stopped after writing some letters: %v", err)
	}
	if err != nil && len(done.Topics) == 0 {
		return nil, err
	}
	result := &redriveResult{done, err != nil, c.partial(scan.filterWarning(), scan.withheldWarning())}
	result.Warnings = append(result.Warnings, done.Doubts...)
	if err != nil {
		result.Warnings = append(result.Warnings, "the redrive ended early: "+err.Error())
	}
	return result, nil
}
