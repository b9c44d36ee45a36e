package objstore

import (
	"fmt"
	"io"
)

// readAll returns a copy of content, whatever its current position.
func readAll(content *io.SectionReader) ([]byte, error) {
	data := make([]byte, content.Size())
	_, err := io.ReadFull(io.NewSectionReader(content, 0, content.Size()), data)
	return data, err
}

func checkCRC(got, want uint32) error {
	if got != want {
		return fmt.Errorf("the content has the CRC-32C %08x instead of %08x", got, want)
	}
	return nil
}

func checkSize(size, maxBytes int64) error {
	if size > maxBytes {
		return fmt.Errorf("%w: it has %d bytes, and at most %d are expected", ErrSize, size, maxBytes)
	}
	return nil
}

func checkRange(size, position int64, length int) error {
	if position < 0 || position > size-int64(length) {
		return fmt.Errorf("%w: it has %d bytes, and %d are expected at position %d", ErrSize, size, length, position)
	}
	return nil
}
