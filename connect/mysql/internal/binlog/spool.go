package binlog

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
)

// spoolBytesMax is how much of a transaction stays in memory.
const spoolBytesMax = 4 << 20

// A spool holds the frames of a transaction: the first in a temporary file if they are many, and the rest in memory.
type spool struct {
	file   *os.File
	named  bool  // the file is still in its directory
	filed  int64 // the size of the file
	recent []byte
}

func (s *spool) size() int64 { return s.filed + int64(len(s.recent)) }

func (s *spool) add(f frame) error {
	if len(s.recent)+len(f) <= spoolBytesMax {
		s.recent = append(s.recent, f...)
		return nil
	}
	if err := s.flush(); err != nil {
		return err
	}
	return s.write(f)
}

func (s *spool) flush() error {
	err := s.write(s.recent)
	s.recent = s.recent[:0]
	return err
}

func (s *spool) write(data []byte) (err error) {
	if s.file == nil {
		if s.file, err = os.CreateTemp("", "moldau-binlog-"); err == nil {
			s.named = os.Remove(s.file.Name()) != nil // Windows removes no open file
		}
	}
	if err == nil {
		_, err = s.file.Write(data)
	}
	if err != nil {
		return fmt.Errorf("a large transaction needs room in the worker's directory for temporary files, which TMPDIR names: %w", err)
	}
	s.filed += int64(len(data))
	return nil
}

func (s *spool) reader() io.Reader {
	if s.file == nil {
		return bytes.NewReader(s.recent)
	}
	return io.MultiReader(bufio.NewReaderSize(io.NewSectionReader(s.file, 0, s.filed), 128<<10), bytes.NewReader(s.recent))
}

// reset empties the spool, and keeps its memory.
func (s *spool) reset() {
	if s.file != nil {
		_ = s.file.Close()
	}
	if s.named {
		_ = os.Remove(s.file.Name())
	}
	*s = spool{recent: s.recent[:0]}
}
