package recordview

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin/filter"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/serde"
)

// decodeWarnings is how many records that cannot be decoded are reported.
const decodeWarnings = 3

// DecodeFlags controls whether keys and values with a schema id are decoded, and with which
// registry.
type DecodeFlags struct {
	cmd      *cobra.Command // nil for a command without these flags
	registry string
	decode   bool

	keyFormat, valueFormat records.Format
}

// Add adds the decoding flags to cmd.
func (f *DecodeFlags) Add(cmd *cobra.Command) {
	f.cmd = cmd
	remote.AddRegistryFlag(cmd, &f.registry)
	cmd.Flags().BoolVar(&f.decode, "decode", false, "decode data that has a schema id, also in a pipe; --decode=false never does")
	cmd.Flags().Var((*formatFlag)(&f.keyFormat), "key-format", "read keys as "+formatNames)
	cmd.Flags().Var((*formatFlag)(&f.valueFormat), "value-format", "read values as "+formatNames)
	cmd.MarkFlagsMutuallyExclusive("decode", "key-format")
	cmd.MarkFlagsMutuallyExclusive("decode", "value-format")
}

// AttachDecoder gives the printer, which may be nil, and the selector a decoder if the flags call for one.
//
// Scripts rely on getting the stored bytes. So output that does not go to a terminal is decoded only
// if the user has asked for it or has named a registry.
func (f *Flags) AttachDecoder(ctx context.Context, conn *remote.Brokers, printer *Printer, selector *Selector, warn func(string)) error {
	flags := &f.Decoding
	if flags.cmd == nil || flags.cmd.Flags().Changed("decode") && !flags.decode {
		return nil
	}
	client, named, err := conn.Registry(flags.registry)
	if err != nil {
		return err
	}
	d := &Decoder{ctx: ctx, warn: warn, onTerminal: display.TerminalWidth(conn.Env.Stdout) > 0, parts: f.printedParts()}
	d.decoder.KeyFormat, d.decoder.ValueFormat = flags.keyFormat, flags.valueFormat
	if client != nil {
		d.decoder.Registry = serde.NewRegistry(client)
	} else if flags.decode {
		return remote.NoRegistryError("--decode")
	}
	selector.decoder = d
	// A format can carry binary data from one command to another, so a setting made elsewhere leaves it alone.
	d.prints = d.onTerminal || flags.decode || flags.registry != "" || named && f.Format == "" || flags.keyFormat.IsNumber() || flags.valueFormat.IsNumber()
	if d.prints && printer != nil {
		printer.Decoder = d
	}
	return nil
}

// printedParts returns the parts of a record that the format may print.
func (f *Flags) printedParts() []records.Part {
	if f.Format == "" && f.Decoding.cmd.Name() == "cat" {
		return []records.Part{records.Value}
	}
	return []records.Part{records.Value, records.Key}
}

// A Decoder decodes keys and values for the output and for --where. A nil Decoder leaves records
// unchanged.
type Decoder struct {
	ctx        context.Context // of the command
	decoder    records.Decoder
	parts      []records.Part
	prints     bool // the output is decoded
	onTerminal bool
	warn       func(string)
	failed     int
}

// Record returns r with its printed parts decoded. If that fails, it warns or returns an error; see
// report.
func (d *Decoder) Record(r *kgo.Record) (*kgo.Record, error) {
	if d == nil {
		return r, nil
	}
	shown, err := d.decoder.Record(d.ctx, r, d.parts...)
	return shown, d.report(r, err)
}

func (d *Decoder) line(r *kgo.Record) (records.Line, error) {
	if d == nil {
		return records.NewLine(r), nil
	}
	line, err := d.decoder.Line(d.ctx, r)
	return line, d.report(r, err)
}

// registryFailed reports whether decoding failed because of the registry, and not the record.
func registryFailed(err error) bool {
	return errors.Is(err, serde.ErrUnavailable) || remote.HasRegistryStatus(err, http.StatusForbidden)
}

// report warns of a record that is printed undecoded. A program that reads the output would not see
// the warning, so for it a registry that fails is an error.
func (d *Decoder) report(r *kgo.Record, err error) error {
	if err == nil {
		return nil
	}
	problem := fmt.Sprintf("cannot decode offset %d of %s-%d: %v", r.Offset, r.Topic, r.Partition, remote.PlainRegistryError(err))
	switch {
	case d.ctx.Err() != nil:
		return d.ctx.Err()
	case !d.onTerminal && registryFailed(err):
		return errors.New(problem + "; --decode=false prints the stored bytes")
	case errors.Is(err, records.ErrNoRegistry):
		problem += "; name one with --registry"
	}
	d.failed++
	if d.failed <= decodeWarnings {
		d.warn(problem + "; it is printed as stored")
	} else if d.failed == decodeWarnings+1 {
		d.warn("further records that cannot be decoded are printed as stored, and not reported")
	}
	return nil
}

// match evaluates the filter on the record as it is printed. If the stored bytes are printed, the
// record is decoded only for an expression that fails on them, such as one that reads a field, so
// that no other expression changes its meaning. A text search always sees the decoded record.
func (d *Decoder) match(f *filter.Filter, r *kgo.Record) (bool, error) {
	if d == nil || !d.prints && f.SearchText() == "" {
		matches, err := f.Match(r)
		if _, key := records.Key.Tag(r); err == nil || d == nil {
			return matches, err
		} else if _, value := records.Value.Tag(r); !key && !value {
			return false, err
		}
	}
	return d.decoder.Match(d.ctx, f, r)
}
