package recordcmd

import (
	"fmt"
	"io"
	"os"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
)

// openInput returns the file that --file names, or standard input.
func (f *putFlags) openInput(stdin io.Reader, values []string) (in io.Reader, release func(), err error) {
	switch {
	case f.fileGiven && (len(values) > 0 || f.null):
		return nil, nil, command.Usagef("--file cannot be combined with VALUE or --null")
	case !f.fileGiven || f.file == "-":
		return stdin, func() {}, nil
	}
	if info, err := os.Stat(f.file); err == nil && info.IsDir() {
		return nil, nil, fmt.Errorf("%s is a directory; name a file with --file", f.file)
	}
	file, err := os.Open(f.file)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the input: %w; check the path given with --file", err)
	}
	return file, func() { file.Close() }, nil
}

// progressReader shows how much of the input has been read. The producer buffers at most bufferBytes, so
// that is close to how much has been written.
type progressReader struct {
	file       *os.File
	bar        *display.ProgressBar
	read, size int64 // size is 0 if it is unknown
}

// withProgress adds a progress bar to a file or a pipe, but not to a terminal, where someone types.
func withProgress(in io.Reader, bar *display.ProgressBar) io.Reader {
	file, ok := in.(*os.File)
	if !ok || display.TerminalWidth(file) > 0 {
		return in
	}
	r := &progressReader{file: file, bar: bar}
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		r.size = info.Size()
	}
	return r
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.file.Read(p)
	r.read += int64(n)
	text := prose.Bytes(r.read) + " read"
	if r.size > 0 {
		text = prose.Bytes(r.read) + " of " + prose.Bytes(r.size)
	}
	r.bar.Set(r.read, r.size, text)
	return n, err
}
