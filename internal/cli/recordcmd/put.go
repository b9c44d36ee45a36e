package recordcmd

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin/records"
)

const putHelp = `Write records to a topic: one for each line of standard input or --file, or one for each VALUE.
A topic that does not exist is created, if the broker allows it.

With -K each line is a key, the separator and a value. Blank lines are skipped. A line without
the separator is reported and written with a null key.

With -f json the input is a sequence or an array of JSON objects, as moldau cat -o json prints them:

  {"key":"k","value":"v","headers":[{"name":"h","value":"x"}],"partition":0,"timestamp_ms":1700000000000}

Every field is optional; a missing or null key or value is Kafka's null. A key or value that is not
a string is stored as compact JSON text. key_base64 and value_base64 carry binary data. topic and
offset are ignored. timestamp is accepted for timestamp_ms, and key for a header's name.

Lines and JSON are read as text: lines end in LF or CRLF, a byte order mark is dropped, and UTF-16
or UTF-32 with a byte order mark is converted to UTF-8. Any other -f is a franz-go record format,
such as '%k\t%v\n', and reads the input byte for byte: use -f '%v\n' to keep CR and byte order marks.

A record may be as large as --batch-bytes, and its text in a -f format 8 times as large. put stops at
the first record that fails, or that is not acknowledged within twice --timeout, and names it.

--schema encodes each value, which is JSON, with a schema of the registry: the latest or a version of a subject,
or a file, which is registered under TOPIC-value first. --key-schema does the same for keys. Blank lines are skipped.

With --atomic the input is one transaction: consumers that read committed records (moldau cat --isolation
committed) see all of it or none. It must be written within --transaction-timeout of its first record.`

// putFlags holds the flags of put.
type putFlags struct {
	key, separator string
	keyGiven       bool // -k stands there, be it empty
	partitionGiven bool // -p likewise
	file           string
	fileGiven      bool
	headers        []string
	partition      int32
	format         string
	codec, acks    string
	null           bool
	batchBytesMax  int32
	atomic         bool
	txnTimeout     time.Duration
	encoding       encodeFlags
}

// NewPutCommand returns the command moldau put.
func NewPutCommand(env *command.Env) *cobra.Command {
	client, output, flags := remote.Brokers{Env: env}, command.OutputFlag{}, putFlags{}
	cmd := &cobra.Command{
		Use:   "put TOPIC [VALUE...]",
		Short: "Write records",
		Long:  putHelp,
		Example: `  echo hello | moldau put words
  moldau put users -k 7 '{"name":"Ann"}'
  moldau put users -k 7 --null
  moldau put orders --file orders.tsv -K '\t'
  moldau put orders --schema orders-value '{"id":7,"amount":12.5}'
  moldau cat words -e -o json | moldau put copy -f json -p -1`,
		Args: command.Args(1, -1, "a topic"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			flags.keyGiven, flags.partitionGiven = cmd.Flags().Changed("key"), cmd.Flags().Changed("partition")
			flags.fileGiven = cmd.Flags().Changed("file")
			if cmd.Flags().Changed("transaction-timeout") && !flags.atomic {
				return command.Usagef("--transaction-timeout needs --atomic")
			}
			return runPut(cmd.Context(), env, &client, &flags, &output, args[0], args[1:])
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "none", "json")
	cmd.ValidArgsFunction = command.FirstArgument(client.CompleteTopics)
	flags.add(cmd)
	flags.encoding.add(cmd, &client)
	return cmd
}

// runPut connects the three parts of put: a source decodes the input, a producer delivers the
// records, and a report tells the user what happened.
func runPut(ctx context.Context, env *command.Env, conn *remote.Brokers, flags *putFlags, output *command.OutputFlag, topic string, values []string) error {
	opts, err := flags.options()
	if err != nil {
		return err
	}
	in, release, err := flags.openInput(env.Stdin, values)
	if err != nil {
		return err
	}
	defer release()
	reading, stopReading := context.WithCancel(ctx)
	defer stopReading()
	report := newPutReport(env, conn, flags, output, topic)
	defer report.bar.Close()
	source, err := flags.source(&interruptible{ctx: reading, in: withProgress(in, report.bar)}, values, report.warn)
	if err != nil {
		return err
	}
	if err := flags.encoding.prepare(ctx, conn, topic); err != nil {
		return err
	}
	acknowledged := report.acknowledged
	var txn *atomicPut
	if flags.atomic {
		txn = newAtomicPut(flags.txnTimeout, report)
		acknowledged, opts = txn.acknowledged, append(opts, txn.options()...)
	}
	producer := newProducer(topic, conn.Timeout, acknowledged, stopReading)
	client, err := conn.Dial(ctx, append(opts, kgo.WithHooks(producer))...)
	if err != nil {
		return err
	}
	defer client.Close()
	report.begin(ctx, client)
	produce := func() *putResult { return producer.run(ctx, reading, client, source) }
	if txn != nil {
		return txn.run(ctx, client, produce)
	}
	return report.finish(ctx, client, produce())
}

func (f *putFlags) add(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVar(&f.file, "file", "", "read this file instead of standard input")
	fl.StringVarP(&f.key, "key", "k", "", "key of every record; null if not given")
	fl.StringVarP(&f.separator, "key-separator", "K", "", `separator between key and value in each line; \t is a tab, \\ a backslash`)
	fl.StringArrayVarP(&f.headers, "header", "H", nil, "header to add to every record, NAME=VALUE; may be repeated")
	fl.Int32VarP(&f.partition, "partition", "p", records.NoPartition, "partition to write to; -1 partitions by key, even if the input names a partition")
	fl.StringVarP(&f.format, "format", "f", "", "input format: json, or a record format such as '%k %v\\n'; one record per line if not given")
	fl.BoolVar(&f.null, "null", false, "write one record with a null value, a tombstone for its key")
	fl.BoolVar(&f.atomic, "atomic", false, "write all of the input or none, in one transaction")
	fl.DurationVar(&f.txnTimeout, "transaction-timeout", time.Minute, "how long the transaction of --atomic may take before the broker aborts it")
	f.addDelivery(cmd)
}

// addDelivery adds the flags that perf has too.
func (f *putFlags) addDelivery(cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.StringVarP(&f.codec, "compression", "z", "none", "none, gzip, snappy, lz4 or zstd")
	fl.StringVar(&f.acks, "acks", "all", "acknowledgements to wait for: all (every in-sync replica), 1 (the leader) or 0 (none)")
	fl.Int32Var(&f.batchBytesMax, "batch-bytes", 1_000_012, "maximum size of a batch, and so of a record; at most 1 GiB")
	command.CompleteChoices(cmd, "compression", "none", "gzip", "snappy", "lz4", "zstd")
	command.CompleteChoices(cmd, "acks", "all", "1", "0")
}

// options checks the flags and turns them into client options.
func (f *putFlags) options() ([]kgo.Opt, error) {
	codecs := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
	codec, ok := codecs[f.codec]
	if !ok {
		return nil, command.Usagef("--compression %s: it must be none, gzip, snappy, lz4 or zstd", f.codec)
	}
	if f.batchBytesMax < 1024 || f.batchBytesMax > remote.MaxBatchBytes {
		return nil, command.Usagef("--batch-bytes %d: it must be between 1024 and %d", f.batchBytesMax, remote.MaxBatchBytes)
	}
	opts := append(producerOptions(f.batchBytesMax), kgo.ProducerBatchCompression(codec))
	if f.atomic {
		return opts, f.checkAtomic()
	}
	switch f.acks {
	case "all", "-1":
		// Without this the client retries for ever a record that was in flight when its broker died.
		opts = append(opts, kgo.AllowIdempotentProduceCancellation())
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, command.Usagef("--acks %s: it must be all, 1 or 0", f.acks)
	}
	return opts, nil
}

func (f *putFlags) checkAtomic() error {
	switch {
	case f.acks != "all" && f.acks != "-1":
		return command.Usagef("--atomic needs --acks all")
	case f.txnTimeout < time.Millisecond || f.txnTimeout > 24*time.Hour:
		return command.Usagef("--transaction-timeout %v: it must be between 1ms and 24h", f.txnTimeout)
	}
	return nil
}

func (f *putFlags) parseHeaders() ([]kgo.RecordHeader, error) {
	var headers []kgo.RecordHeader
	for _, h := range f.headers {
		name, value, ok := strings.Cut(h, "=")
		if !ok || name == "" {
			return nil, command.Usagef("--header %s: write it as NAME=VALUE", h)
		}
		headers = append(headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	return headers, nil
}

// unescape returns what a text stands for that has the backslashes of --format, and none of its verbs.
func unescape(text string) (string, error) {
	format, err := kgo.NewRecordFormatter(strings.ReplaceAll(text, "%", "%%"))
	if err != nil {
		return "", err
	}
	return string(format.AppendRecord(nil, &kgo.Record{})), nil
}
