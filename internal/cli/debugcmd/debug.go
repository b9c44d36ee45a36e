package debugcmd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
)

// wholeFileBytesMax bounds the files that dump-log reads into memory: snapshots and text.
const wholeFileBytesMax = 256 << 20

// NewCommand returns the command moldau debug.
func NewCommand(env *command.Env, bucket BucketFlags) *cobra.Command {
	return command.Group("debug", "Collect diagnostics, and inspect a broker's files and its bucket offline", newBundleCommand(env), dumpLog(env), newBucketCommand(env, bucket))
}

func dumpLog(env *command.Env) *cobra.Command {
	var output command.OutputFlag
	var records bool
	cmd := &cobra.Command{
		Use:   "dump-log FILE...",
		Short: "Print and check segments, their indexes and producer snapshots",
		Long: `Print and verify .log, .index, .timeindex, .txnindex and .snapshot files of Moldau or Apache Kafka. Batches
must be complete, in order and have a valid CRC; index entries must increase and point to the right batch.
Checkpoint files and partition.metadata are printed as text.

Files are never modified. The exit status is 1 if a file is corrupt. A batch may be up to 1 GiB, also when
decompressed; a snapshot or a text file up to 256 MiB.`,
		Example: "  moldau debug dump-log --records /data/orders-0/00000000000000000000.log",
		Args:    command.Args(1, -1, "at least one file"),
		RunE: command.Run(func(cmd *cobra.Command, files []string) error {
			d := &dumper{ctx: cmd.Context(), out: bufio.NewWriterSize(env.Stdout, 64<<10), records: records}
			if output.JSON() {
				d.json = json.NewEncoder(&d.line)
				d.json.SetEscapeHTML(false)
			}
			var errs []error
			for _, file := range files {
				if err := d.file(file, len(files) > 1); err != nil {
					errs = append(errs, fmt.Errorf("%s: %w", file, err))
				}
				if cmd.Context().Err() != nil {
					break
				}
			}
			return errors.Join(append(errs, d.out.Flush())...)
		}),
	}
	cmd.Flags().BoolVarP(&records, "records", "r", false, "also print the records of each batch")
	output.Add(cmd, "text", "json")
	return cmd
}

// dumper prints files.
type dumper struct {
	ctx     context.Context // ends the printing
	out     *bufio.Writer
	json    *json.Encoder // to line; nil for text
	line    bytes.Buffer  // reused
	name    []byte        // of the file, as JSON
	records bool
}

func (d *dumper) file(name string, several bool) error {
	dump := map[string]func(string) error{".log": d.segment, ".index": d.offsetIndex, ".timeindex": d.timeIndex,
		".txnindex": d.txnIndex, ".snapshot": d.snapshot, ".metadata": d.text}[filepath.Ext(name)]
	if strings.HasSuffix(name, "-checkpoint") {
		dump = d.text
	}
	if dump == nil {
		return errors.New("unknown file type; the name must end in .log, .index, .timeindex, .txnindex, .snapshot, .metadata or -checkpoint")
	}
	if info, err := os.Stat(name); err == nil && info.Mode()&fs.ModeDevice != 0 { // it may never end
		return errors.New("it is a device; name a file")
	}
	if several && d.json == nil {
		fmt.Fprintf(d.out, "%s:\n", name)
	}
	var err error
	if d.name, err = json.Marshal(name); err != nil {
		return err
	}
	return dump(name)
}

// print writes one entry: v, a struct with fields, as a line of JSON that begins with its file, or the text.
func (d *dumper) print(v any, format string, args ...any) error {
	if d.ctx.Err() != nil {
		return command.ErrInterrupted
	}
	if d.json != nil {
		d.line.Reset()
		if err := d.json.Encode(v); err != nil {
			return err
		}
		_, err := fmt.Fprintf(d.out, `{"file":%s,%s`, d.name, d.line.Bytes()[len("{"):])
		return err
	}
	_, err := fmt.Fprintf(d.out, format+"\n", args...)
	return err
}

// readFullAt reads p whole; fewer bytes are io.ErrUnexpectedEOF, none io.EOF.
func readFullAt(r io.ReaderAt, p []byte, at int64) error {
	n, err := r.ReadAt(p, at)
	switch {
	case n == len(p):
		return nil
	case n > 0 && errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}

// readWhole reads a file, which may be a pipe, and fails as soon as it exceeds wholeFileBytesMax.
func readWhole(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	tooLarge := fmt.Errorf("it is larger than the limit of %d MiB for its type; check that it is the right file", wholeFileBytesMax>>20)
	if info, err := f.Stat(); err == nil && info.Size() > wholeFileBytesMax {
		return nil, tooLarge
	}
	content, err := io.ReadAll(io.LimitReader(f, wholeFileBytesMax+1))
	if len(content) > wholeFileBytesMax {
		return nil, tooLarge
	}
	return content, err
}

// text prints a small file of lines.
func (d *dumper) text(name string) error {
	content, err := readWhole(name)
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(content)) {
		line = strings.TrimSuffix(line, "\n")
		v := struct {
			Line string `json:"line"`
		}{line}
		if err := d.print(v, "%s", line); err != nil {
			return err
		}
	}
	return nil
}
