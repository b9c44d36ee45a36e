package settings

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// FileBytesMax limits a configuration file, a file that a config provider reads, and the sum of
// all values that providers supply. Real ones have a few KiB, certificate chains some more.
const FileBytesMax = 4 << 20

// ProblemsMax is the most errors that are reported for one configuration. It bounds the work and the
// output for a file that is not a configuration at all.
const ProblemsMax = 50

// LoadFile reads the configuration file with the given name, which may be a pipe. An error from
// the file system is an *fs.PathError.
func LoadFile(name string) ([]Entry, error) {
	content, err := ReadLimited(name, FileBytesMax)
	if err != nil {
		return nil, err
	}
	return parseFile(name, content)
}

// ReadClientProperties reads a client's file, with the variables of its config.providers resolved.
func ReadClientProperties(path string) (map[string]string, error) {
	entries, err := LoadFile(path)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for _, e := range entries {
		all[e.Name] = e.Value
	}
	providers, err := NewProviders(all)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for name, value := range all {
		if all[name], _, err = providers.Resolve(value); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", path, name, err)
		}
	}
	return all, nil
}

// parseFile parses YAML if the file's name ends in .yaml or .yml, and properties otherwise.
func parseFile(name string, content []byte) ([]Entry, error) {
	switch strings.ToLower(filepath.Ext(name)) {
	case ".yaml", ".yml":
		return ReadYAML(name, content)
	}
	return ReadProperties(name, content)
}

// ReadLimited reads a whole file, and stops with an error as soon as it exceeds limit.
func ReadLimited(name string, limit int) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	return readAndClose(f, limit)
}

func readAndClose(f *os.File, limit int) ([]byte, error) {
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err == nil && len(content) > limit {
		err = fmt.Errorf("%s is larger than the limit of %d KiB; check that it is the right file", f.Name(), limit>>10)
	}
	return content, err
}

// DecodeText returns the text of a file as UTF-8 without a byte order mark. UTF-16 is recognized
// by its mark. Otherwise a line that is not valid UTF-8 is Latin-1, in which Java reads properties.
// Lines are judged one by one, so that a comment in one encoding does not garble a value in another.
func DecodeText(content []byte) (string, error) {
	switch {
	case bytes.HasPrefix(content, []byte{0xff, 0xfe}):
		return decodeUTF16(content[2:], binary.LittleEndian)
	case bytes.HasPrefix(content, []byte{0xfe, 0xff}):
		return decodeUTF16(content[2:], binary.BigEndian)
	}
	var text strings.Builder
	for line := range bytes.Lines(bytes.TrimPrefix(content, []byte("\uFEFF"))) {
		if utf8.Valid(line) {
			text.Write(line)
			continue
		}
		for _, c := range line {
			text.WriteRune(rune(c))
		}
	}
	return text.String(), nil
}

func decodeUTF16(content []byte, order binary.ByteOrder) (string, error) {
	if len(content)%2 != 0 {
		return "", errors.New("the file starts as UTF-16 but is truncated or mixes encodings; save it as UTF-8")
	}
	units := make([]uint16, len(content)/2)
	for i := range units {
		units[i] = order.Uint16(content[2*i:])
	}
	return string(utf16.Decode(units)), nil
}
