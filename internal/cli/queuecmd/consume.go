package queuecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/recordview"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

const queueConsumeHelp = `Join a queue and print the records that it delivers, as cat does. Each is accepted once it is written out.

--exec runs a command with sh for each record instead. The command reads the record's value on standard input, or
the record as -f or -o json prints it. Exit status 0 accepts the record, and any other releases it for a retry.
The record's lock is renewed while the command runs. These variables are set:

  MOLDAU_QUEUE, MOLDAU_TOPIC, MOLDAU_PARTITION, MOLDAU_OFFSET, and MOLDAU_DELIVERY_COUNT, which begins at 1

A command that cannot be started (status 126 or 127) ends this one, so that it does not use up the records' attempts.
Ctrl-C takes no more records and waits for the running commands. A second one exits, and their records are retried.

A new queue begins at the end of the topics, unless its share.auto.offset.reset says otherwise.
If a topic is deleted and created again, the new one is read from its start.`

const (
	// concurrencyMax is the default of group.share.max.size, since each worker is a member.
	concurrencyMax = 200
	// printedAtOnce is how many records a worker that prints takes in one fetch.
	printedAtOnce = 500
)

// consumeFlags holds the flags of queue consume.
type consumeFlags struct {
	exec, format string
	concurrency  int
	count        int64
	exitAtEnd    bool
}

func queueConsume(env *command.Env) *cobra.Command {
	client, output, flags := remote.Brokers{Env: env}, command.OutputFlag{}, consumeFlags{}
	cmd := &cobra.Command{
		Use:   "consume QUEUE TOPIC...",
		Short: "Print the records of a queue, or run a command for each",
		Long:  queueConsumeHelp,
		Example: `  moldau queue consume mailer emails
  moldau queue consume mailer emails --exec ./send-mail --concurrency 8`,
		Args: command.Args(2, -1, "a queue and at least one topic"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if err := flags.check(cmd, args[0]); err != nil {
				return err
			}
			c := &queueConsumer{env: env, conn: &client, flags: &flags, queue: args[0], topics: args[1:]}
			if err := c.chooseHandler(cmd.Context(), &output); err != nil {
				return err
			}
			return c.run(cmd.Context())
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "text", "json")
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return client.CompleteQueues(cmd, args, typed)
		}
		return client.CompleteTopics(cmd, args[1:], typed)
	}
	fl := cmd.Flags()
	fl.StringVar(&flags.exec, "exec", "", "run this shell command for each record, which it gets on standard input")
	fl.IntVarP(&flags.concurrency, "concurrency", "j", 1, "how many commands run at once; each is a member of the queue")
	fl.StringVarP(&flags.format, "format", "f", "", `format of a record, as in cat (default "%v\n", or "%v" with --exec)`)
	fl.Int64VarP(&flags.count, "count", "n", 0, "exit after this many deliveries")
	fl.BoolVarP(&flags.exitAtEnd, "exit", "e", false, "exit when the queue has finished every record of the topics, retries included")
	return cmd
}

func (f *consumeFlags) check(cmd *cobra.Command, queue string) error {
	given := cmd.Flags().Changed
	switch {
	case queue == "":
		return command.Usagef("the name of a queue cannot be empty")
	case given("exec") && strings.TrimSpace(f.exec) == "":
		return command.Usagef("--exec cannot be empty") // sh would exit with 0, and accept every record
	case given("count") && f.count < 1:
		return command.Usagef("--count %d: it must be 1 or more", f.count)
	case f.concurrency < 1 || f.concurrency > concurrencyMax:
		return command.Usagef("--concurrency %d: it must be between 1 and %d", f.concurrency, concurrencyMax)
	case f.concurrency > 1 && f.exec == "":
		return command.Usagef("--concurrency needs --exec")
	}
	return nil
}

// A queueConsumer is one run of queue consume.
//
// Each of its workers has a client of its own. franz-go accepts whatever is unacknowledged at the next
// poll, so workers that shared a client could take no record until the slowest of them is done.
type queueConsumer struct {
	env    *command.Env
	conn   *remote.Brokers
	flags  *consumeFlags
	queue  string
	topics []string

	// handle reports whether records are done. After an error they are not, and the run ends.
	handle  func([]*kgo.Record) (bool, error)
	atOnce  int32               // how many records handle takes
	printer *recordview.Printer // of handle, or nil with --exec

	watch topicWatch
	stop  context.CancelFunc // ends the polling, and lets the workers finish what they have
	taken atomic.Int64       // deliveries, towards --count
}

func (c *queueConsumer) chooseHandler(ctx context.Context, output *command.OutputFlag) error {
	printer, err := (&recordview.Flags{Format: c.flags.format}).NewPrinter(c.env.Stdout, output)
	if err != nil {
		return err
	}
	// With --count, a record too many would be released, which costs it an attempt.
	if c.atOnce = 1; c.flags.exec == "" && c.flags.count == 0 {
		c.atOnce = printedAtOnce
	}
	if c.flags.exec != "" {
		command := &jobCommand{env: c.env, queue: c.queue, text: c.flags.exec, format: c.flags.format, output: output}
		c.handle = command.runEach
		return command.check(ctx)
	}
	c.printer = printer
	c.handle = func(records []*kgo.Record) (bool, error) {
		defer printer.Marker.Forget() // the topic may be created again
		for _, r := range records {
			if err := printer.Print(r); err != nil {
				return false, err
			}
		}
		return true, printer.Out.Flush()
	}
	return nil
}

func (c *queueConsumer) run(ctx context.Context) error {
	client, err := c.conn.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := c.inspect(ctx, client); err != nil {
		return err
	}
	if c.printer != nil {
		c.printer.Marker = &recordview.TransactionMarker{
			Ctx: context.WithoutCancel(ctx), Client: client, Timeout: remote.DeliveryTimeout(c.conn.Timeout), Warn: c.env.Warn,
			Advice: "a queue with share.isolation.level=read_committed delivers only committed records",
		}
	}
	polling, stop := context.WithCancel(ctx)
	c.stop = stop
	var watching sync.WaitGroup
	var watchErr error
	watching.Go(func() { c.watch.run(polling, client, c.conn.Timeout) })
	if c.flags.exitAtEnd {
		watching.Go(func() { watchErr = c.stopWhenFinished(polling, client) })
	}
	err = c.work(polling)
	stop()
	watching.Wait()
	if err = cmp.Or(err, watchErr); err == nil && ctx.Err() != nil && (c.flags.exitAtEnd || c.flags.count > 0) {
		return command.ErrInterrupted
	}
	return err
}

func (c *queueConsumer) partitions(ctx context.Context, client *kgo.Client) ([]admin.TopicPartition, error) {
	var selectors []admin.TopicPartition
	for _, topic := range c.topics {
		selectors = append(selectors, admin.TopicPartition{Topic: topic, Partition: admin.AllPartitions})
	}
	return admin.SelectPartitions(ctx, client, selectors)
}

// inspect notes the ids of the topics. It fails where the client would wait for ever.
func (c *queueConsumer) inspect(ctx context.Context, client *kgo.Client) error {
	ctx, cancel := context.WithTimeout(ctx, c.conn.Timeout)
	defer cancel()
	if _, err := c.partitions(ctx, client); err != nil {
		return err
	}
	c.watch = topicWatch{env: c.env, topics: c.topics, ids: make(map[string][16]byte)}
	if err := c.watch.look(ctx, client); err != nil {
		return err
	}
	_, err := admin.DescribeShareGroups(ctx, client, c.queue)
	if errors.Is(err, admin.ErrNotQueue) {
		return err
	}
	q := &admin.Queue{Group: &admin.Group{Name: c.queue}}
	if q.ReadSettings(ctx, client) != nil { // a worker need not have the right to read them
		return nil
	}
	if admin.IsUnknownGroup(err) && q.Configs["share.auto.offset.reset"] == "latest" {
		c.env.Warn(fmt.Sprintf("queue %q is new and begins at the end; for earlier records, stop it and run moldau queue reset %s --to start",
			c.queue, prose.ShellWord(c.queue)))
	}
	if c.flags.exec != "" {
		c.env.Warn(q.Warning())
	}
	return nil
}

// work runs the workers until all have ended, and returns the first error.
func (c *queueConsumer) work(ctx context.Context) (err error) {
	errs := make([]error, c.flags.concurrency)
	workers := make([]*queueWorker, c.flags.concurrency)
	var working sync.WaitGroup
	for i := range workers {
		workers[i] = &queueWorker{queueConsumer: c}
		working.Go(func() {
			if errs[i] = workers[i].run(ctx); errs[i] == nil {
				workers[i].leave()
			}
			c.stop()
		})
	}
	working.Wait()
	// A worker that failed leaves last. The others would take its record, each at the cost of an attempt.
	for i, w := range workers {
		if errs[i] != nil {
			working.Go(w.leave)
		}
	}
	working.Wait()
	return cmp.Or(errs...)
}

// stopWhenFinished stops the workers when the queue has no lag, or when that has been unknown for
// twice --timeout.
func (c *queueConsumer) stopWhenFinished(ctx context.Context, client *kgo.Client) error {
	defer c.stop()
	for known := time.Now(); kclient.Sleep(ctx, remote.PingPause); {
		asking, cancel := context.WithTimeout(ctx, c.conn.Timeout)
		finished, err := c.finished(asking, client)
		cancel()
		switch {
		case finished || ctx.Err() != nil:
			return nil
		case err == nil:
			known = time.Now()
		case time.Since(known) > 2*c.conn.Timeout:
			return err
		}
	}
	return nil
}

// finished reports whether the queue has no lag in the partitions that the topics have now.
func (c *queueConsumer) finished(ctx context.Context, client *kgo.Client) (bool, error) {
	partitions, err := c.partitions(ctx, client)
	if err != nil {
		return false, err
	}
	return admin.QueueFinished(ctx, client, c.queue, partitions)
}
