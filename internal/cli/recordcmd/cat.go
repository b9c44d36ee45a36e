package recordcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/recordview"
	"github.com/moldau/moldau/internal/cli/remote"
)

const catHelp = `Print the records of topics and wait for new ones until interrupted; -e exits at the current end.
Without -e, partitions that are added later and topics that are recreated are read from their start.

--from sets where to start in every partition:
  start, end, an offset, -N (the last N records), or @TIME. TIME is a local date and time
  (2026-01-31, '2026-01-31 12:00'), RFC 3339 (2026-01-31T12:00:00Z), milliseconds since 1970,
  or a time before now (-15m, -2h, -1d). Only milliseconds need the @.

--until takes the same values, stops before that place in every partition, and implies -e.

--regex reads every topic whose whole name matches an argument, and without -e also those created later.

-g joins a consumer group, reads the partitions that it assigns, and commits each record after it is
written out or rejected by --where. --from then applies only to partitions without a committed offset.

--where prints the records for which an expression is true. It sees key, value, headers, topic,
partition, offset, timestamp and timestamp_ms. key and value are text, and JSON if a field follows:

  value.amount > 100 && value.user.country in ["CZ", "DE"]
  key startsWith "eu-" || headers["trace-id"] != nil || value contains "timeout"

Text that is no expression, or is in quotes, is searched for in keys, values and headers, in any letter case.
A record that the expression cannot evaluate, such as one that is not JSON, is reported and skipped.

--isolation committed leaves out the records of aborted transactions, and stops before the first open one:
the end of a partition is then its last stable offset. -N counts offsets, which transaction markers take too.
Otherwise cat warns when it prints a record that is aborted or may yet be, and -o json gives it the field
"transaction": "aborted", which put rejects, or "pending".

-f is a franz-go record format: %t topic, %p partition, %o offset, %k key, %v value, %d timestamp,
%h{...} headers, \n and \t. The default is the value and a newline. -o json prints one line per
record, which moldau put -f json reads:

  {"topic":"t","partition":0,"offset":5,"timestamp_ms":1700000000000,"key":null,"value":"v"}

Keys and values that are not UTF-8 are printed as key_base64 and value_base64.
A record batch may be up to 1 GiB, compressed or not.

Keys and values that carry a schema id are printed as JSON on a terminal, with --decode, and if a registry is
named by --registry, $` + remote.RegistryURLEnv + ` or the context; but a -f format in a pipe needs one of the flags.
-o json keeps the bytes and adds key_decoded and value_decoded. --where sees their fields either way.
--decode=false asks no registry. The registry of moldau dev is the default only for brokers at ` + remote.DefaultBrokers + `.`

// catFlags holds the flags of cat.
type catFlags struct {
	recordview.Flags
	partitions []int32
	from       string
	count      int64
	exitAtEnd  bool
	isolation  string
	until      string
	regex      bool
	group      string

	fromGiven, untilGiven bool
}

// bounded reports whether cat is to end by itself.
func (f *catFlags) bounded() bool { return f.exitAtEnd || f.count > 0 }

// committed reports whether cat reads with the isolation level read_committed.
func (f *catFlags) committed() bool { return f.isolation == "committed" }

func (f *catFlags) isolationLevel() kgo.IsolationLevel {
	if f.committed() {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

// NewCatCommand returns the command moldau cat.
func NewCatCommand(env *command.Env) *cobra.Command {
	client, output, flags := remote.Brokers{Env: env}, command.OutputFlag{}, catFlags{}
	cmd := &cobra.Command{
		Use:   "cat TOPIC...",
		Short: "Print records",
		Long:  catHelp,
		Example: `  moldau cat words
  moldau cat words -e -n 10 --from -10
  moldau cat orders -p 3 --from @-1h -f '%o %k %v\n'
  moldau cat orders --from @-2h --until @-1h --where 'value.amount > 100'
  moldau cat --regex 'orders-.*' -g audit`,
		Args: command.Args(1, -1, "at least one topic"),
		RunE: command.Run(func(cmd *cobra.Command, topics []string) error {
			if err := flags.check(cmd); err != nil {
				return err
			}
			printer, err := flags.NewPrinter(env.Stdout, &output)
			if err != nil {
				return err
			}
			c, err := newConsumer(cmd.Context(), env, &client, &flags, printer, topics)
			if err != nil {
				return err
			}
			return c.run(cmd.Context())
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "text", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	flags.add(cmd)
	_ = cmd.RegisterFlagCompletionFunc("group", client.CompleteGroups)
	return cmd
}

func (f *catFlags) add(cmd *cobra.Command) {
	f.addRange(cmd)
	fl := cmd.Flags()
	fl.StringVar(&f.until, "until", "", "where to stop, exclusive: end, OFFSET, -N or @TIME")
	fl.StringVarP(&f.Format, "format", "f", "", `output format of a record (default "%v\n")`)
	fl.BoolVarP(&f.exitAtEnd, "exit", "e", false, "exit at the current end of the topics")
	fl.BoolVarP(&f.regex, "regex", "r", false, "take the arguments as regular expressions for whole topic names")
	fl.StringVarP(&f.group, "group", "g", "", "read as a member of this consumer group, and commit what was printed")
	fl.StringVarP(&f.Where, "where", "w", "", "print only the records that contain this text, or for which this expression is true")
	fl.BoolVar(&f.Strict, "strict", false, "fail at a record that --where cannot evaluate, instead of skipping it")
	command.CompleteChoices(cmd, "until", "end")
	f.Decoding.Add(cmd)
}

// addRange adds the flags that perf consume has too.
func (f *catFlags) addRange(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.Int32SliceVarP(&f.partitions, "partition", "p", nil, "read only these partitions, separated by commas")
	fl.StringVar(&f.from, "from", "start", "where to start: start, end, OFFSET, -N or @TIME")
	fl.Int64VarP(&f.count, "count", "n", 0, "exit after this many records")
	fl.StringVar(&f.isolation, "isolation", "uncommitted", "which records of transactions to print: committed, or uncommitted for all")
	command.CompleteChoices(cmd, "from", "start", "end")
	command.CompleteChoices(cmd, "isolation", "committed", "uncommitted")
}

func (f *catFlags) check(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	f.fromGiven, f.untilGiven, f.WhereGiven = given("from"), given("until"), given("where")
	f.exitAtEnd = f.exitAtEnd || f.untilGiven
	switch {
	case given("count") && f.count < 1:
		return command.Usagef("--count %d: it must be 1 or more", f.count)
	case !f.committed() && f.isolation != "uncommitted":
		return command.Usagef("--isolation %s: it must be committed or uncommitted", f.isolation)
	case given("group") && f.group == "":
		return command.Usagef("--group cannot be empty")
	case f.group != "" && len(f.partitions) > 0:
		return command.Usagef("--partition cannot be combined with --group, which assigns the partitions")
	case f.Strict && !f.WhereGiven:
		return command.Usagef("--strict needs --where")
	}
	return nil
}

// newConsumer checks what the user typed, and then asks the brokers what there is to read.
func newConsumer(ctx context.Context, env *command.Env, conn *remote.Brokers, flags *catFlags, printer *recordview.Printer, topics []string) (*consumer, error) {
	c := &consumer{conn: conn, flags: flags, printer: printer, bar: env.NewProgressBarBesideOutput()}
	if printer.Discards() {
		c.bar = env.NewProgressBar()
	}
	c.warn = func(text string) { c.bar.Note("warning: %s", text) }
	from, until, err := flags.places(time.Now(), c.warn)
	if err != nil {
		return nil, err
	}
	if c.selector, err = flags.NewSelector(c.warn); err != nil {
		return nil, err
	}
	if err := flags.AttachDecoder(ctx, conn, printer, &c.selector, c.warn); err != nil {
		return nil, err
	}
	if flags.regex {
		if c.pattern, err = topicPattern(topics); err != nil {
			return nil, err
		}
		if topics, err = matchingTopics(ctx, conn, c.pattern, topics); err != nil {
			return nil, err
		}
	}
	if c.ranges, c.ids, err = resolveRanges(ctx, conn, topics, flags.partitions, from, flags.committed()); err != nil {
		return nil, err
	}
	c.warnFarPastEnd("--from", from)
	c.warnFarPastEnd("--until", until)
	if flags.untilGiven {
		if err := c.endRanges(ctx, topics, until); err != nil {
			return nil, err
		}
	}
	if flags.group != "" {
		c.group, c.ranges = newGroupMember(flags.group, c.ranges), make(readRanges)
	}
	return c, nil
}
