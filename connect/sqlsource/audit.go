package sqlsource

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/moldau/moldau/connect/sqlsource/internal/db"
	"github.com/moldau/moldau/connect/sqlsource/internal/fields"
	"github.com/moldau/moldau/internal/base/prose"
)

const (
	// spansMax and spanRowsMax bound what each poll counts again.
	spansMax    = 16
	spanRowsMax = 100_000
	// countShare keeps the counts of whole tables to a twentieth of a task's time.
	countShare = 20
	// futureMargin is how far a timestamp may be ahead of the server's clock without a notice.
	futureMargin = 10 * time.Minute
)

// A span is what one poll has read, and the most rows that it can have now.
type span struct {
	from, to place
	rows     int64
}

func (t *table) remember(s span) {
	t.spans = append(t.spans, s)
	var rows int64
	for i := len(t.spans) - 1; i >= 0; i-- {
		if rows += t.spans[i].rows; rows > spanRowsMax || len(t.spans)-i > spansMax {
			t.spans = t.spans[i+1:]
			return
		}
	}
}

// audit looks for missed rows. Rows leave a range that has been read, by deletes and updates, but none
// may enter it, so a count that has grown proves a miss. One that leaves hides one that enters, which
// is why the latest spans, where late rows land, are counted apart and at every poll.
func (v *visit) audit(ctx context.Context) error {
	if err := v.countSpans(ctx); err != nil {
		return fmt.Errorf("counting the latest rows: %w", err)
	}
	if err := v.countTable(ctx); err != nil {
		return fmt.Errorf("counting all rows, which audit.interval.ms=-1 turns off: %w", err)
	}
	missed := v.position.Missed
	if missed == 0 {
		return nil
	}
	cause := fmt.Sprintf("at least %s appeared behind the offset %q, where polls do not look", prose.Count(int(missed), "row"), []string(v.position.At))
	if v.cfg.tolerateMissed {
		v.task.Logger.Error(title(v.name) + ": " + cause)
		v.metrics.missed.Add(float64(missed))
		v.position.Missed = 0
		return nil
	}
	v.queue(nil) // a restart would not have the spans
	return fmt.Errorf("%s; stop the connector and set its offsets back, or go on without them with errors.missed.records=warn; a longer %s waits for late rows", cause, delaySetting)
}

// count returns how many of the rows within a condition meet each of the others.
func (v *visit) count(ctx context.Context, within string, conditions ...string) (db.Row, error) {
	counts := make([]string, len(conditions))
	for i, condition := range conditions {
		counts[i] = "COUNT(CASE WHEN " + condition + " THEN 1 END)"
	}
	return db.One(ctx, v.session, fmt.Sprintf("SELECT %s FROM %s WHERE %s", strings.Join(counts, ", "), v.from, within))
}

func (l *layout) between(from, to place) string { return l.placed(l.after(from), l.before(to)) }

func (v *visit) countSpans(ctx context.Context) error {
	if len(v.spans) == 0 {
		return nil
	}
	var conditions []string
	for _, s := range v.spans {
		conditions = append(conditions, v.between(s.from, s.to))
	}
	counts, err := v.count(ctx, v.between(v.spans[0].from, v.position.At), conditions...)
	for i, count := range counts {
		growth := count.Int() - v.spans[i].rows
		v.spans[i].rows = count.Int()
		if growth > 0 {
			v.position.Missed += growth
			if v.position.Rows != uncounted {
				v.position.Rows += growth
			}
		}
	}
	return err
}

func (v *visit) countIsDue() bool { return v.cfg.auditInterval >= 0 && !time.Now().Before(v.nextCount) }

// countTable also reports the rows that no poll reads for now.
func (v *visit) countTable(ctx context.Context) error {
	if !v.countIsDue() || v.task.DryRun {
		return nil
	}
	future := "FALSE"
	if v.cfg.byTime {
		future = v.compare(0, ">", fields.FormatTimestamp(v.order[0].kind, v.now.Add(futureMargin), v.cfg.fields.Zone))
	}
	p, start := &v.position, time.Now()
	counts, err := v.count(ctx, "TRUE", v.between(p.Floor, p.At), future, "TRUE", v.placed())
	if err != nil {
		return err
	}
	v.nextCount = time.Now().Add(max(v.cfg.auditInterval, time.Since(start)*time.Duration(countShare*len(v.tables))))
	behind, ahead, nulls := counts[0].Int(), counts[1].Int(), counts[2].Int()-counts[3].Int()
	if p.Rows != uncounted && behind > p.Rows {
		p.Missed += behind - p.Rows
		v.spans = nil // which might count the same rows again
	}
	p.Rows = behind
	if ahead > 0 {
		v.notice("it has %s with a timestamp in the future, to be read when that time comes; check db.timezone", prose.Count(int(ahead), "row"))
	}
	if nulls > 0 {
		v.notice("it has %s with a null in %q, which cannot be read until it gets a value", prose.Count(int(nulls), "row"), v.names(v.polled))
	}
	return nil
}
