package capture

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// surveyShare is the inverse of the largest share of the task's time that goes to surveys.
const surveyShare = 100

// surveys is what a task remembers of its calls of [Config.Survey].
type surveys struct {
	next     time.Time
	logged   map[string]bool // the findings of the last one
	findings prometheus.Gauge
}

// survey repeats the review of the config when that is due, because the database changes after a
// config is accepted. It logs what is new. The task stops only when an event would be wrong.
func (k *tracker) survey(ctx context.Context, db catalog.DB) {
	start := time.Now()
	if start.Before(k.surveys.next) {
		return
	}
	problems, warnings, err := k.surveyWithoutWaiting(ctx, db)
	k.surveys.next = time.Now().Add(max(k.StatusInterval, surveyShare*time.Since(start)))
	if err != nil {
		if !db.IsClosed() && catalog.Code(err) != lockTimeout {
			k.logger.Warn("the tables could not be compared with the config", "error", err)
		}
		return
	}
	current := map[string]bool{}
	log := func(level slog.Level, findings []error) {
		for _, finding := range findings {
			current[finding.Error()] = true
			if !k.surveys.logged[finding.Error()] {
				k.logger.Log(ctx, level, finding.Error())
			}
		}
	}
	log(slog.LevelWarn, warnings)
	log(slog.LevelError, problems)
	k.surveys.logged = current
	k.surveys.findings.Set(float64(len(current)))
}

// surveyWithoutWaiting keeps a table that someone has locked from holding up the stream.
func (k *tracker) surveyWithoutWaiting(ctx context.Context, db catalog.DB) (problems, warnings []error, err error) {
	if _, err := db.Exec(ctx, "SET lock_timeout = '200ms'"); err != nil {
		return nil, nil, err
	}
	problems, warnings, err = k.Survey(ctx, db)
	_, resetErr := db.Exec(ctx, "RESET lock_timeout")
	return problems, warnings, cmp.Or(err, resetErr)
}
