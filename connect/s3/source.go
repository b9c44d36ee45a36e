package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/moldau/moldau/connect"
)

// objects is what a source needs of a bucket.
type objects interface {
	walk(ctx context.Context, prefix string, f func(object) bool) error
	download(ctx context.Context, o object, to io.Writer) error
	Close() error
}

// batchBytes bounds a batch by the estimated size of its values.
const batchBytes = 2 << 20

type source struct {
	*selection
	task      *connect.SourceTask
	objects   objects
	positions map[series]position

	queue    []file
	reader   *fileReader // of queue[0], if that is open
	nextScan time.Time
}

func openSource(task *connect.SourceTask, selection *selection, objects objects) (_ connect.Source, err error) {
	s := &source{selection: selection, task: task, objects: objects, positions: map[series]position{}}
	for _, o := range task.Offsets {
		if s.positions[parseSeries(o.Partition)], err = parsePosition(o.Offset); err != nil {
			return nil, fmt.Errorf("the stored offset of %v: %w; reset the connector's offsets", o.Partition, err)
		}
	}
	return s, nil
}

func (s *source) Poll(ctx context.Context) (connect.Batch, error) {
	if len(s.queue) == 0 {
		return connect.Batch{}, s.refill(ctx)
	}
	f := s.queue[0]
	batch, err := s.read(ctx, f)
	if err != nil {
		// The next Poll opens the file again, at the position of the last batch.
		return connect.Batch{}, errors.Join(fmt.Errorf("file %s: %w", f.Key, err), s.closeReader())
	}
	return batch, nil
}

func (s *source) refill(ctx context.Context) error {
	if wait := time.Until(s.nextScan); wait > 0 {
		select {
		case <-time.After(min(wait, time.Second)):
		case <-ctx.Done():
		}
		return nil
	}
	files, err := s.scan(ctx)
	if err == nil {
		s.queue, s.nextScan = files, time.Now().Add(s.task.Config.Millis("s3.poll.interval.ms"))
	}
	return err
}

func (s *source) read(ctx context.Context, f file) (batch connect.Batch, err error) {
	if s.reader == nil {
		if err = s.open(ctx, f); err != nil {
			return batch, err
		}
	}
	at := s.positions[f.series]
	var partition *int32
	if !s.generic && s.task.Config.Bool("keep.partitions") {
		partition = new(f.series.partition)
	}
	for limit, size := s.task.Config.Int("record.batch.max.size"), 0; len(batch.Records) < limit && size < batchBytes; at.records++ {
		r := connect.Record{Topic: f.topic, Partition: partition}
		if err = io.EOF; !at.done {
			err = s.reader.read(&r)
		}
		if err == io.EOF {
			at.done, s.queue, err = true, s.queue[1:], s.closeReader()
			break
		} else if err != nil {
			return batch, fmt.Errorf("record %d: %w; fix or remove the file", at.records+1, err)
		}
		batch.Records, size = append(batch.Records, r), size+sizeOf(r.Value.Value)+sizeOf(r.Key.Value)
	}
	s.positions[f.series] = at
	batch.Offsets = []connect.SourceOffset{{Partition: f.series.fields(), Offset: at.fields()}}
	return batch, err
}

// sizeOf estimates the memory of a value.
func sizeOf(v any) (size int) {
	switch v := v.(type) {
	case string:
		size = len(v)
	case []byte:
		size = len(v)
	case *connect.Struct:
		size = sizeOf(v.Values)
	case []any:
		for _, e := range v {
			size += sizeOf(e)
		}
	case map[string]any:
		for key, e := range v {
			size += len(key) + sizeOf(e)
		}
	}
	return size + 16
}

func (s *source) closeReader() (err error) {
	if s.reader != nil {
		err, s.reader = s.reader.close(), nil
	}
	return err
}

func (s *source) Close() error { return errors.Join(s.closeReader(), s.objects.Close()) }
