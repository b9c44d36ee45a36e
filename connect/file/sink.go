package file

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"

	"github.com/moldau/moldau/connect"
)

// Sink appends the value of each record to a file as a line, at least once.
var Sink = connect.Plugin{
	Class: "org.apache.kafka.connect.file.FileStreamSinkConnector",
	Doc:   "Appends the value of each record to a file, as a line. It runs as one task. After a failure, lines can repeat.",
	Settings: connect.Settings{
		{Name: "file", Doc: "The file to append to, which is created if its directory exists. Without it, the worker's standard output is written."},
	},
	NewSink:  newSink,
	MaxTasks: 1,
	Validate: validateSink,
}

// validateSink accepts a missing directory, because the task may run on another machine.
func validateSink(_ context.Context, c *connect.Connector) error {
	path := c.Config["file"]
	if path == "" {
		return nil
	}
	// Opening a FIFO for writing, and closing it, would end its reader's input.
	h, err := open(c, path, os.O_RDONLY)
	h.release()
	if err == nil && (h.info.Mode().IsRegular() || h.info.IsDir()) {
		h, err = open(c, path, os.O_WRONLY|os.O_APPEND)
		h.release()
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return invalidFile(err)
}

type sink struct {
	file *os.File
	// regular is false for standard output, a pipe or a device, where a write can block for ever and
	// there is nothing to sync.
	regular  bool
	unsynced bool
	buffer   []byte

	logger *slog.Logger
	warned bool // of a value with a line break
}

func newSink(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
	path := task.Config["file"]
	if path == "" {
		return &sink{file: os.Stdout, logger: task.Logger}, nil
	}
	h, err := open(&task.Connector, path, os.O_WRONLY|os.O_APPEND|os.O_CREATE)
	if err != nil {
		return nil, fmt.Errorf("%w; the directory must exist and be writable, and a pipe must have a reader", err)
	}
	s := &sink{file: h.File, regular: h.info.Mode().IsRegular(), logger: task.Logger}
	if s.regular && h.info.Size() == 0 {
		err = syncDirectory(&task.Connector, filepath.Dir(path))
	} else if s.regular {
		err = endTornLine(&task.Connector, path, h)
	}
	if err != nil {
		h.Close()
		return nil, err
	}
	return s, nil
}

// syncDirectory makes the name of a new file durable, if the directory may be read.
func syncDirectory(c *connect.Connector, path string) error {
	dir, _ := open(c, path, os.O_RDONLY)
	defer dir.release()
	if dir == nil || runtime.GOOS == "windows" {
		return nil
	}
	return dir.Sync()
}

// endTornLine keeps the next line apart from one that a crash or a full disk has cut short. The
// fragment stays, since it may be text that someone else wrote; its record is delivered again.
func endTornLine(c *connect.Connector, path string, h *handle) error {
	reader, err := open(c, path, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer reader.release()
	var last [1]byte
	if _, err := reader.ReadAt(last[:], h.info.Size()-1); err != nil || last[0] == '\n' {
		return err
	}
	c.Logger.Warn("the file's last line is incomplete; ending it", "file", path, "position", h.info.Size())
	_, err = h.WriteString("\n")
	return err
}

// Put makes one write of whole lines, so that other writers that append cannot split a line.
func (s *sink) Put(ctx context.Context, records []connect.Record) error {
	b := s.buffer[:0]
	for i := range records {
		start := len(b)
		if raw, ok := records[i].Value.Value.([]byte); ok {
			b = append(b, raw...)
		} else {
			b = append(b, records[i].Value.String()...)
		}
		if origin := records[i].Origin; !s.warned && bytes.ContainsAny(b[start:], "\r\n") {
			s.warned = true
			s.logger.Warn("a value has a line break, so a reader of lines takes it for several records", "topic", origin.Topic, "partition", origin.Partition, "offset", origin.Offset)
		}
		b = append(b, '\n')
	}
	s.buffer = b
	if s.regular {
		s.unsynced = true
		_, err := s.file.Write(b)
		return err
	}
	written := make(chan error, 1)
	go func() {
		_, err := s.file.Write(b)
		written <- err
	}()
	select {
	case err := <-written:
		return err
	case <-ctx.Done():
		s.buffer = nil // the write still has it
		return fmt.Errorf("writing to %s, which is not being read: %w", s.file.Name(), context.Cause(ctx))
	}
}

func (s *sink) Flush(context.Context) error {
	if !s.unsynced {
		return nil
	}
	err := s.file.Sync()
	s.unsynced = err != nil
	return err
}

func (s *sink) Close() error {
	if s.file == os.Stdout {
		return nil
	}
	return s.file.Close()
}
