package queuecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/recordview"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// peekColumns is how much of a key or a value the table of dlq peek shows.
const peekColumns = 40

// NewDLQCommand returns the command moldau dlq.
func NewDLQCommand(env *command.Env) *cobra.Command {
	return command.Group("dlq", "Count, read and redrive the dead letters of queues", dlqList(env), dlqPeek(env), dlqRedrive(env))
}

// letterFlags holds the flags of every dlq command.
type letterFlags struct {
	client   remote.Brokers
	output   command.OutputFlag
	filter   recordview.Flags // --where, --strict and the registry
	redriven bool
	printer  *recordview.Printer // nil unless the command prints letters
}

func (f *letterFlags) add(cmd *cobra.Command) {
	f.client.Add(cmd)
	f.output.Add(cmd, "table", "json")
	cmd.Flags().StringVarP(&f.filter.Where, "where", "w", "", "only the letters for which this expression is true, as in cat")
	cmd.Flags().BoolVar(&f.filter.Strict, "strict", false, "fail at a letter that --where cannot evaluate, instead of skipping it")
	cmd.Flags().BoolVar(&f.redriven, "include-redriven", false, "include the letters that have been redriven")
	f.filter.Decoding.Add(cmd)
	cmd.ValidArgsFunction = command.FirstArgument(f.client.CompleteQueues)
}

// each calls do with the letters of the named queues, or of all whose dead-letter topic exists.
func (f *letterFlags) each(cmd *cobra.Command, names []string, do func(*admin.DeadLetters) error) error {
	ctx, env := cmd.Context(), f.client.Env
	f.filter.WhereGiven = cmd.Flags().Changed("where")
	selector, err := f.filter.NewSelector(env.Warn)
	if err != nil {
		return err
	}
	defer selector.Summarize()
	if err := f.filter.AttachDecoder(ctx, &f.client, f.printer, &selector, env.Warn); err != nil {
		return err
	}
	client, err := f.client.Dial(ctx, append(admin.RedriveOptions(), kgo.BrokerMaxReadBytes(remote.MaxBatchBytes))...)
	if err != nil {
		return err
	}
	defer client.Close()
	var queues []*admin.Queue
	if err := f.client.Administer(ctx, client, func(ctx context.Context, _ *kadm.Client) (err error) {
		queues, err = admin.DescribeQueues(ctx, client, names...)
		return err
	}); err != nil {
		return err
	}
	for _, q := range queues {
		if len(names) == 0 && (q.DeadLetterTopic == "" || q.DeadLetterTopicMissing) {
			env.Warn(q.Warning())
			continue
		}
		letters, err := admin.OpenDeadLetters(ctx, client, q, f.client.Timeout)
		if err != nil {
			return err
		}
		if warning := letters.DeletedWarning(); warning != nil {
			env.Warn(warning.Error())
		}
		letters.Select, letters.IncludeRedriven = selector.Selects, f.redriven
		if err := do(letters); err != nil {
			return err
		}
	}
	return nil
}

func dlqList(env *command.Env) *cobra.Command {
	flags := &letterFlags{client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:     "ls [QUEUE...]",
		Aliases: []string{"list"},
		Short:   "Count the dead letters that have not been redriven, by queue and source topic",
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			list := []admin.LetterCount{}
			if err := flags.each(cmd, names, func(letters *admin.DeadLetters) error {
				counts, err := letters.Count(cmd.Context())
				list = append(list, counts...)
				return err
			}); err != nil {
				return err
			}
			if flags.output.JSON() {
				return display.PrintJSON(env.Stdout, list)
			}
			tab := display.NewTable(env.Stdout, "QUEUE", "DEAD-LETTER TOPIC", "FROM", "LETTERS", "OLDEST")
			for _, c := range list {
				age := "-"
				if c.OldestMs != nil {
					age = ageText(time.UnixMilli(*c.OldestMs))
				}
				tab.Row(c.Queue, c.DeadLetterTopic, cmp.Or(c.Topic, "-"), c.Letters, age)
			}
			return tab.Flush()
		}),
	}
	flags.add(cmd)
	cmd.ValidArgsFunction = flags.client.CompleteQueues
	return cmd
}

func ageText(t time.Time) string { return prose.Duration(max(0, time.Since(t)).Round(time.Second)) }

func dlqPeek(env *command.Env) *cobra.Command {
	flags, count := &letterFlags{client: remote.Brokers{Env: env}}, uint(0)
	cmd := &cobra.Command{
		Use:   "peek QUEUE",
		Short: "Show dead letters, with where they are from and why",
		Long: `Show the dead letters of a queue that have not been redriven, partition by partition. Nothing is changed.
The table shortens keys and values; -o json and -f print whole letters as cat does.`,
		Example: `  moldau dlq peek mailer --where 'headers["__dlq.errors.message"] contains "rejected"'`,
		Args:    command.Args(1, 1, "one queue"),
		RunE:    command.Run(func(cmd *cobra.Command, names []string) error { return peek(env, cmd, flags, names, count) }),
	}
	flags.add(cmd)
	cmd.Flags().UintVarP(&count, "count", "n", 20, "show at most this many letters; 0 for all")
	cmd.Flags().StringVarP(&flags.filter.Format, "format", "f", "", "print each letter in this format, as in cat")
	return cmd
}

func peek(env *command.Env, cmd *cobra.Command, flags *letterFlags, names []string, count uint) error {
	printer, err := flags.filter.NewPrinter(env.Stdout, &flags.output)
	if err != nil {
		return err
	}
	flags.printer = printer
	tab := display.NewTable(env.Stdout, "PARTITION", "OFFSET", "AGE", "FROM", "DELIVERIES", "REASON", "KEY", "VALUE")
	whole, shown := flags.output.JSON() || flags.filter.Format != "", uint(0)
	errMore := fmt.Errorf("there are more than %s; --count 0 shows all", prose.Count(int(count), "letter"))
	err = flags.each(cmd, names, func(letters *admin.DeadLetters) error {
		return letters.Each(cmd.Context(), func(l *admin.Letter) error {
			if shown++; count > 0 && shown > count {
				return errMore
			} else if whole {
				return printer.Print(l.Record)
			}
			r, err := printer.Decoder.Record(l.Record)
			if err != nil {
				return err
			}
			tab.Row(l.Partition, l.Offset, ageText(l.Timestamp), fmt.Sprintf("%s@%d", l.Source, l.SourceOffset), l.Deliveries, l.Reason, shortened(r.Key), shortened(r.Value))
			return nil
		})
	})
	flushErr := printer.Out.Flush()
	if !whole && (err == nil || shown > 0) {
		flushErr = tab.Flush()
	}
	if errors.Is(err, errMore) {
		env.Warn(errMore.Error())
		return flushErr
	}
	return errors.Join(err, flushErr)
}

// shortened returns the beginning of a key or a value.
func shortened(b []byte) string {
	if b == nil {
		return "-"
	}
	head, _ := display.CutToWidth(string(b[:min(len(b), 8*peekColumns)]), peekColumns)
	if len(head) < len(b) {
		return head + "..."
	}
	return head
}

const dlqRedriveHelp = `Append the dead letters of a queue to the partitions that they came from, without their __dlq.errors and delay
headers. Every other group of those topics will see the records again. Without --yes this is a dry run.

The letters stay in the dead-letter topic. A topic of the same name with .redriven at its end lists those that were
redriven, so the next run leaves them out. Letters that arrive during a run are left for the next one. For a letter
without a copy of its record, the original is read.

With ACLs, only letters that a broker has marked as its own are redriven, since anybody who may write to the
dead-letter topic can put one there. A letter without a copy must prove that its offset still has the same record.
The letters of Moldau 0.2.0 and Apache Kafka have neither the mark nor the proof; --allow-unverified takes those too.

A record of a transaction is redriven only if that was committed, and a record of a compacted topic only if it still
is the last of its key. --allow-aborted and --allow-stale turn these checks off.`

func dlqRedrive(env *command.Env) *cobra.Command {
	flags := &letterFlags{client: remote.Brokers{Env: env}}
	var yes, unverified, aborted, stale bool
	cmd := &cobra.Command{
		Use:     "redrive QUEUE",
		Short:   "Write dead letters back to the topics that they came from",
		Long:    dlqRedriveHelp,
		Example: "  moldau dlq redrive mailer\n  moldau dlq redrive mailer --where 'value.customer == 7' --yes",
		Args:    command.Args(1, 1, "one queue"),
		RunE: command.Run(func(cmd *cobra.Command, names []string) error {
			return flags.each(cmd, names, func(letters *admin.DeadLetters) error {
				letters.AllowUnverified = unverified
				letters.AllowAborted = aborted
				letters.AllowStale = stale
				result, err := letters.Redrive(cmd.Context(), !yes)
				for _, doubt := range result.Doubts {
					env.Warn(doubt)
				}
				if result.Refused > 0 {
					err = errors.Join(err, fmt.Errorf("%s cannot be redriven:\n%s", prose.Count(int(result.Refused), "letter"), strings.Join(result.Refusals, "\n")))
				}
				if flags.output.JSON() {
					return errors.Join(display.PrintJSON(env.Stdout, result), err)
				} else if len(result.Topics) == 0 && err != nil {
					return err
				}
				return errors.Join(printRedriven(env, result), err)
			})
		}),
	}
	flags.add(cmd)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "write the letters, instead of a dry run")
	cmd.Flags().BoolVar(&unverified, "allow-unverified", false, "also redrive letters that cannot prove who wrote them, or which record they stand for")
	cmd.Flags().BoolVar(&aborted, "allow-aborted", false, "also redrive records of transactions that are not known to be committed")
	cmd.Flags().BoolVar(&stale, "allow-stale", false, "also redrive to a compacted topic if the key has a newer record or was deleted")
	return cmd
}

func printRedriven(env *command.Env, r admin.Redriven) error {
	if len(r.Topics) == 0 {
		_, err := fmt.Fprintln(env.Stdout, "There are no letters to redrive.")
		return err
	}
	tab, total := display.NewTable(env.Stdout, "TOPIC", "LETTERS"), int64(0)
	for _, topic := range slices.Sorted(maps.Keys(r.Topics)) {
		tab.Row(topic, r.Topics[topic])
		total += r.Topics[topic]
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	summary := "Redrove %s."
	if r.DryRun {
		summary = "Dry run: nothing was changed. Add --yes to redrive %s."
	}
	_, err := fmt.Fprintf(env.Stdout, "\n"+summary+"\nEvery other group of these topics will see the records again.\n", prose.Count(int(total), "letter"))
	return err
}
