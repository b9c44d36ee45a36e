package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

const catHelp = `Print the records of topics and wait for new ones until interrupted; -e exits at the current end.
Without -e, partitions that are added later and topics that are recreated are read from their start.

--from sets where to start in every partition:
  start, end, an offset, -N (the last N records), or @TIME. TIME is a local date and time
  (2026-01-31, '2026-01-31 12:00'), RFC 3339 (2026-01-31T12:00:00Z), milliseconds since 1970,
  or a time before now (-15m, -2h, -1d).

--isolation committed leaves out the records of aborted transactions, and stops before the first open one:
the end of a partition is then its last stable offset. -N counts offsets, which transaction markers take too.

-f is a franz-go record format: %t topic, %p partition, %o offset, %k key, %v value, %d timestamp,
%h{...} headers, \n and \t. The default is the value and a newline. -o json prints one line per
record, which moldau put -f json reads:

  {"topic":"t","partition":0,"offset":5,"timestamp_ms":1700000000000,"key":null,"value":"v"}

Keys and values that are not UTF-8 are printed as key_base64 and value_base64.
A record batch may be up to 1 GiB, compressed or not.`

// catFlags are those of cat.
type catFlags struct {
	partitions []int32
	from       string
	count      int64
	format     string
	exitAtEnd  bool
	isolation  string
}

// committed reports whether cat reads with the isolation level read_committed.
func (f *catFlags) committed() bool { return f.isolation == "committed" }

func (f *catFlags) isolationLevel() kgo.IsolationLevel {
	if f.committed() {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

func (p *Program) cat() *cobra.Command {
	client, output, flags := clientFlags{p: p}, outputFlag{}, catFlags{}
	cmd := &cobra.Command{
		Use:   "cat TOPIC...",
		Short: "Print records",
		Long:  catHelp,
		Example: `  moldau cat words
  moldau cat words -e -n 10 --from -10
  moldau cat orders -p 3 --from @-1h -f '%o %k %v\n'`,
		Args: names(1, -1, "at least one topic"),
		RunE: run(func(cmd *cobra.Command, topics []string) error {
			if cmd.Flags().Changed("count") && flags.count < 1 {
				return usagef("--count %d: it must be 1 or more", flags.count)
			}
			if !flags.committed() && flags.isolation != "uncommitted" {
				return usagef("--isolation %s: it must be committed or uncommitted", flags.isolation)
			}
			return p.runCat(cmd.Context(), &client, &flags, &output, topics)
		}),
	}
	client.add(cmd)
	output.add(cmd, "text", "json")
	cmd.ValidArgsFunction = client.completeTopics
	cmd.Flags().Int32SliceVarP(&flags.partitions, "partition", "p", nil, "read only these partitions, separated by commas")
	cmd.Flags().StringVar(&flags.from, "from", "start", "where to start: start, end, OFFSET, -N or @TIME")
	cmd.Flags().Int64VarP(&flags.count, "count", "n", 0, "exit after this many records")
	cmd.Flags().StringVarP(&flags.format, "format", "f", "", `output format of a record (default "%v\n")`)
	cmd.Flags().BoolVarP(&flags.exitAtEnd, "exit", "e", false, "exit at the current end of the topics")
	cmd.Flags().StringVar(&flags.isolation, "isolation", "uncommitted", "which records of transactions to print: committed, or uncommitted for all")
	return cmd
}

func (p *Program) runCat(ctx context.Context, conn *clientFlags, flags *catFlags, output *outputFlag, topics []string) error {
	printer, err := flags.printer(p.Stdout, output)
	if err != nil {
		return err
	}
	from, err := parseFrom(flags.from, time.Now())
	if err != nil {
		return err
	}
	warn := func(text string) { fmt.Fprintf(p.Stderr, "warning: %s\n", text) }
	if from.warning != "" {
		warn(from.warning)
	}
	ranges, ids, err := conn.ranges(ctx, topics, flags.partitions, from, flags.committed())
	if err != nil {
		return err
	}
	c := &consumer{conn: conn, flags: flags, printer: printer, warn: warn, ranges: ranges, ids: ids}
	return c.run(ctx)
}

// recordPrinter writes records to a buffer.
type recordPrinter struct {
	out        *bufio.Writer
	json       *json.Encoder        // or nil
	format     *kgo.RecordFormatter // or nil
	text       []byte               // reused
	timestamps bool                 // they are part of the output
}

func (f *catFlags) printer(w io.Writer, output *outputFlag) (*recordPrinter, error) {
	p := &recordPrinter{out: bufio.NewWriterSize(w, 64<<10), timestamps: output.json() || strings.Contains(f.format, "%d")}
	if output.json() {
		if f.format != "" {
			return nil, usagef("-f cannot be combined with -o json")
		}
		p.json = json.NewEncoder(p.out)
		p.json.SetEscapeHTML(false)
		return p, nil
	}
	layout := f.format
	if layout == "" {
		layout = `%v\n`
	}
	var err error
	if p.format, err = kgo.NewRecordFormatter(layout); err != nil {
		return nil, usagef("--format: %v", err)
	}
	return p, nil
}

func (p *recordPrinter) print(r *kgo.Record) error {
	if p.json != nil {
		return p.json.Encode(newJSONRecord(r))
	}
	p.text = p.format.AppendRecord(p.text[:0], r)
	_, err := p.out.Write(p.text)
	return err
}
