package recordview

import (
	"bufio"
	"encoding/json"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
)

// Flags holds the flags that select records and set how they are printed. A command binds the
// fields that it has flags for. The zero value prints the value of every record.
type Flags struct {
	Format     string // a franz-go record format
	Where      string
	WhereGiven bool // --where was given, even if it is empty
	Strict     bool
	Decoding   DecodeFlags
}

// A Printer writes records to Out, which its owner flushes. If it has no format, it discards them.
type Printer struct {
	Out        *bufio.Writer
	json       *json.Encoder        // or nil
	format     *kgo.RecordFormatter // or nil
	text       []byte               // reused
	Decoder    *Decoder             // nil unless records are printed decoded
	Marker     *TransactionMarker   // nil if all records are committed
	Timestamps bool                 // the output includes timestamps
}

// NewPrinter returns a printer that writes to w in the format that the flags and output select.
func (f *Flags) NewPrinter(w io.Writer, output *command.OutputFlag) (*Printer, error) {
	p := &Printer{Out: bufio.NewWriterSize(w, 64<<10), Timestamps: output.JSON() || strings.Contains(f.Format, "%d")}
	if output.JSON() {
		if f.Format != "" {
			return nil, command.Usagef("-f cannot be combined with -o json")
		}
		p.json = json.NewEncoder(p.Out)
		p.json.SetEscapeHTML(false)
		return p, nil
	}
	layout := f.Format
	if layout == "" {
		layout = `%v\n`
	}
	var err error
	if p.format, err = kgo.NewRecordFormatter(layout); err != nil {
		return nil, command.Usagef("--format: %v", err)
	}
	return p, nil
}

// Discards reports whether the printer has no format, and so writes nothing.
func (p *Printer) Discards() bool { return p.json == nil && p.format == nil }

// Print writes one record.
func (p *Printer) Print(r *kgo.Record) error {
	if p.Discards() {
		return nil
	}
	transaction, err := p.Marker.mark(r)
	if err != nil {
		return err
	}
	if p.json != nil {
		line, err := p.Decoder.line(r)
		if err != nil {
			return err
		}
		line.Transaction = transaction
		return p.json.Encode(line)
	}
	r, err = p.Decoder.Record(r)
	if err != nil {
		return err
	}
	p.text = p.format.AppendRecord(p.text[:0], r)
	_, err = p.Out.Write(p.text)
	return err
}
