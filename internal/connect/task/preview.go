package task

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
)

// A Sample is one record of a preview.
type Sample struct {
	// Record is what a source would write, as JSON if the format needs a schema registry. For a sink it
	// is what the sink would be given, with data other than strings and bytes as JSON, and the offset
	// that it was read at. If the record is dropped or fails, it is the input. A partition or offset
	// that is not known is -1.
	Record  *kgo.Record
	Dropped bool
	Err     error
}

// Preview shows what one task would make of its first records, until show returns false or no record
// has come for idle. It writes and commits nothing: a source starts without offsets, and a sink is
// not opened. It needs no Used, Marks, Offsets, NextSnapshot, TransactionalID and Confirm.
func Preview(ctx context.Context, cfg Config, idle time.Duration, show func(Sample) bool) error {
	a := newAttempt(ctx, cfg)
	defer a.abort()
	defer a.stop(nil)
	quiet := time.AfterFunc(idle, func() { a.stop(errIdle) })
	defer quiet.Stop()
	err := plugins.Guard(func() error {
		p, err := newPipeline(a)
		defer p.close()
		if err != nil {
			return err
		}
		more := func(s Sample) bool { quiet.Reset(idle); return show(s) }
		if cfg.Connector.Kind() == plugins.Source {
			return previewSource(a, p, more)
		}
		return previewSink(a, p, more)
	})
	if errors.Is(context.Cause(a.ctx), errIdle) && (err == nil || errors.Is(err, context.Canceled) || errors.Is(err, errIdle)) {
		return nil
	}
	if err != nil {
		return errors.New(cfg.Connector.Redact(err.Error()))
	}
	return ctx.Err()
}

var (
	errIdle    = errors.New("no more records")
	errPreview = errors.New("the records were only shown")
)

func newSample(a *attempt, input, output *kgo.Record, keep bool, failed *recordError) Sample {
	switch {
	case failed != nil:
		return Sample{Record: input, Err: errors.New(a.Connector.Redact(failed.Error()))}
	case !keep:
		return Sample{Record: input, Dropped: true}
	}
	return Sample{Record: output}
}

func previewSource(a *attempt, p *pipeline, show func(Sample) bool) error {
	for _, c := range []*converter{&p.key, &p.value} {
		if registers, ok := c.Converter.(interface{ ForPreview() connect.Converter }); ok {
			c.Converter = registers.ForPreview()
		}
	}
	plugin, err := a.Connector.Plugin.NewSource(a.ctx, &connect.SourceTask{Task: a.view(), DryRun: true})
	if err != nil {
		return fmt.Errorf("opening the source: %w", err)
	}
	defer a.close("the source", plugin)
	for more := true; more && a.ctx.Err() == nil; {
		batch, err := plugin.Poll(a.ctx)
		if err != nil {
			return fmt.Errorf("reading the source: %w", err)
		}
		for i := 0; more && i < len(batch.Records); i++ {
			input, output := unconverted(&batch.Records[i]), new(kgo.Record)
			keep, failed := p.outbound(&batch.Records[i], new(connect.Record), output)
			if keep && failed == nil {
				failed = produceStage.fail(plugins.CheckTopic(output.Topic))
			}
			input.Partition, output.Offset = anyPartition, -1
			more = show(newSample(a, input, output, keep, failed))
		}
		if batch.Done != nil {
			batch.Done(connect.Receipt{Err: errPreview})
		}
	}
	return nil
}

func previewSink(a *attempt, p *pipeline, show func(Sample) bool) error {
	client, err := a.newClient(subscription(a.Connector), []kgo.Opt{kgo.ConsumeStartOffset(kgo.NewOffset().AtStart())})
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		fetches := client.PollFetches(a.ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			if r.Attrs.IsControl() {
				continue
			}
			var record connect.Record
			keep, failed := p.inbound(r, &record)
			output := unconverted(&record)
			output.Partition, output.Offset, output.Timestamp = r.Partition, r.Offset, record.Timestamp
			if !show(newSample(a, r, output, keep, failed)) {
				return nil
			}
		}
	}
}
