package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/task"
	"github.com/moldau/moldau/internal/connect/verify"
)

// The connectors that can be verified. No other is opened to ask, because opening may change something.
var (
	verifiedSources = []string{
		"io.debezium.connector.postgresql.PostgresConnector",
		"io.debezium.connector.mysql.MySqlConnector",
		"io.debezium.connector.mariadb.MariaDbConnector",
	}
	verifiedSinks = []string{"moldau.SqlSinkConnector"}
)

// verifications bounds the memory and the database connections of comparisons. One user gets half.
var verifications = budget.NewLimit(2, "verifications", time.Second)

// A Verification is a comparison of a source's tables with a sink's that is ready to run.
type Verification struct {
	w            *Worker
	source, sink *plugins.Connector
	slot         *budget.Hold
}

// NewVerification checks that two connectors can be compared. The caller must call Close.
func (w *Worker) NewVerification(ctx context.Context, source, sink string) (_ *Verification, err error) {
	v := &Verification{w: w}
	if v.source, err = w.loadVerified(ctx, source, verifiedSources); err != nil {
		return nil, err
	}
	if v.sink, err = w.loadVerified(ctx, sink, verifiedSinks); err != nil {
		return nil, err
	}
	if v.slot, err = verifications.Take(ctx, 1); err != nil {
		return nil, err
	}
	return v, nil
}

func (w *Worker) loadVerified(ctx context.Context, name string, classes []string) (*plugins.Connector, error) {
	stored, err := w.find(ctx, name)
	if err != nil {
		return nil, err
	}
	c := w.Load(stored.Config)
	if err := c.Err(); err != nil {
		return nil, fmt.Errorf("this worker cannot load connector %s: %w", name, err)
	}
	if !slices.Contains(classes, c.Plugin.Class) {
		return nil, errorf(ErrInvalid, "connector %s is a %s; name a PostgreSQL source first, or one for MySQL or MariaDB, and then a SQL sink", name, c.Plugin.Class)
	}
	return c, nil
}

// Close releases the verification's share of the worker.
func (v *Verification) Close() { v.slot.Release() }

// Run compares some tables, or all, until it is done or ctx ends. patience bounds each wait for the
// copy to catch up. Both connectors' secrets are masked in the result.
func (v *Verification) Run(ctx context.Context, tables []string, patience time.Duration) (reports []verify.TableReport, err error) {
	err = plugins.Guard(func() error {
		reports, err = v.run(ctx, verify.Config{Tables: tables, Patience: patience})
		return err
	})
	for i := range reports {
		reports[i].Copy = v.source.RedactName(v.sink.RedactName(reports[i].Copy))
		for j, reason := range reports[i].NotCompared {
			reports[i].NotCompared[j] = v.source.Redact(v.sink.Redact(reason))
		}
	}
	return reports, v.source.RedactError(v.sink.RedactError(err))
}

func (v *Verification) run(ctx context.Context, cfg verify.Config) (_ []verify.TableReport, err error) {
	if cfg.Source, err = v.openSource(ctx); err != nil {
		return nil, fmt.Errorf("opening the database of %s: %w", v.source.Name, err)
	}
	defer cfg.Source.Close()
	if cfg.Copy, err = v.openCopy(ctx); err != nil {
		return nil, fmt.Errorf("opening the database of %s: %w", v.sink.Name, err)
	}
	defer cfg.Copy.Close()
	p, err := v.openPipeline(ctx)
	if err != nil {
		return nil, err
	}
	defer p.close()
	cfg.Pipeline = p
	return verify.Run(ctx, cfg)
}

var errNotVerifiable = errors.New("this worker's plugin of that class cannot be verified")

func (v *Verification) taskOf(c *plugins.Connector) connect.Task {
	return connect.Task{Connector: task.View(v.w.Loader, c, nil, v.w.connectorLogger(c)), Count: 1, Metrics: prometheus.NewRegistry()}
}

func (v *Verification) openSource(ctx context.Context) (verify.Source, error) {
	source, err := v.source.Plugin.NewSource(ctx, &connect.SourceTask{Task: v.taskOf(v.source), DryRun: true})
	if err != nil {
		return nil, err
	}
	defer source.Close()
	opener, ok := source.(verify.SourceOpener)
	if !ok {
		return nil, errNotVerifiable
	}
	return opener.OpenSource(ctx)
}

func (v *Verification) openCopy(ctx context.Context) (verify.Copy, error) {
	sink, err := v.sink.Plugin.NewSink(ctx, &connect.SinkTask{Task: v.taskOf(v.sink)})
	if err != nil {
		return nil, err
	}
	defer sink.Close()
	opener, ok := sink.(verify.CopyOpener)
	if !ok {
		return nil, errNotVerifiable
	}
	return opener.OpenCopy(ctx)
}
