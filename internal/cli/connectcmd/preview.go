package connectcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/task"
	"github.com/moldau/moldau/internal/connect/worker"
	"github.com/moldau/moldau/internal/security/clientsec"
)

const previewHelp = `Check a connector's config, and show what it would make of its first records. This runs in this process,
needs no worker, and writes and commits nothing: a source starts without offsets, and a sink reads its
topics from the start and is not opened. The exit status is 1 if the config is invalid or a record fails.

The converters are those of the worker's file (-c), or else those of moldau dev.

` + connectorFileHelp

// previewCountMax bounds the records that are held for the table.
const previewCountMax = 100_000

// A preview is one run of connect test.
type preview struct {
	env     *command.Env
	brokers remote.Brokers
	worker  workerFlags
	count   int
	idle    time.Duration
}

// A previewedRecord is one element of connect test -o json. A record that is dropped or fails is
// shown as it came in.
type previewedRecord struct {
	Result string `json:"result"` // ok, dropped or failed
	Error  string `json:"error,omitempty"`
	records.Line
}

func connectPreview(env *command.Env) *cobra.Command {
	v, output := &preview{env: env, brokers: remote.Brokers{Env: env}}, command.OutputFlag{}
	cmd := &cobra.Command{
		Use:     "test [FILE] [NAME=VALUE...]",
		Short:   "Show what a connector's config would produce, and commit nothing",
		Long:    previewHelp,
		Example: "  moldau connect test orders.json -n 3\n  moldau connect test orders.json -c connect-distributed.properties",
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			if v.count < 1 || v.count > previewCountMax {
				return command.Usagef("--count %d: it must be between 1 and %d", v.count, previewCountMax)
			}
			if v.idle <= 0 {
				return command.Usagef("--idle %v: it must be more than 0", v.idle)
			}
			return v.run(cmd.Context(), args, &output)
		}),
		ValidArgsFunction: completeConnectorFile,
	}
	v.brokers.Add(cmd)
	v.worker.add(cmd)
	output.Add(cmd, "table", "json")
	cmd.Flags().IntVarP(&v.count, "count", "n", 10, "how many records to show")
	cmd.Flags().DurationVar(&v.idle, "idle", 3*time.Second, "stop when no record has come for this long")
	return cmd
}

func (v *preview) run(ctx context.Context, args []string, output *command.OutputFlag) error {
	env, err := v.environment()
	if err != nil {
		return err
	}
	c, err := v.connector(ctx, env, args)
	if err != nil {
		return err
	}
	records := []previewedRecord{}
	err = env.Preview(ctx, c, v.idle, func(s task.Sample) bool {
		records = append(records, newPreviewedRecord(s))
		return len(records) < v.count
	})
	switch {
	case len(records) == 0 && err != nil:
		return err
	case len(records) == 0:
		fmt.Fprintf(v.env.Stderr, "the config is valid, but no record came within %v; --idle waits longer\n", v.idle)
	}
	if output.JSON() {
		return errors.Join(display.PrintJSON(v.env.Stdout, records), err, failedRecords(records))
	}
	return errors.Join(v.printTable(records), err, failedRecords(records))
}

// environment takes the brokers from the worker's settings, unless a flag names others.
func (v *preview) environment() (*worker.Environment, error) {
	settings, err := v.worker.read()
	if err != nil {
		return nil, err
	}
	defaults := DevWorkerSettings(nil)
	for name, value := range defaults {
		if _, set := settings[name]; !set && v.worker.file == "" {
			settings[name] = value
		}
	}
	if given := v.brokers.Flags.Changed; settings["bootstrap.servers"] == "" || slices.ContainsFunc(append(remote.SecurityFlagNames(), "brokers", "context"), given) {
		if err := v.useFlags(settings); err != nil {
			return nil, err
		}
	}
	logger := slog.New(slog.NewTextHandler(v.env.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	env, err := worker.NewEnvironment(WorkerOptions(v.env, settings, logger))
	if err != nil {
		return nil, command.SettingsError(err)
	}
	return env, nil
}

// useFlags replaces the worker's connection with that of the flags. The worker's security settings
// stay unless the flags bring others.
func (v *preview) useFlags(settings map[string]string) error {
	if brokers := settings["bootstrap.servers"]; brokers != "" && !v.brokers.Flags.Changed("context") && !v.brokers.Flags.Changed("brokers") {
		_ = v.brokers.Flags.Set("brokers", brokers) // any text is a valid string
	}
	seeds, security, err := v.brokers.Connection()
	if err != nil {
		return err
	}
	settings["bootstrap.servers"] = strings.Join(seeds, ",")
	if security.TLS() || security.SASL() {
		maps.DeleteFunc(settings, func(name, _ string) bool {
			_, ofClient, _ := strings.Cut(name, ".") // as in producer.sasl.jaas.config
			return clientsec.IsSetting(name) || clientsec.IsSetting(ofClient)
		})
		maps.Copy(settings, v.brokers.Settings)
	}
	return nil
}

// connector returns the connector of the arguments if it is valid.
func (v *preview) connector(ctx context.Context, env *worker.Environment, args []string) (*plugins.Connector, error) {
	spec, err := readConnector(ctx, v.env, args)
	if err != nil {
		return nil, err
	}
	spec.Config["name"] = cmp.Or(spec.Name, "test")
	c := env.Validate(ctx, spec.Config)
	for _, warning := range c.Warnings() {
		v.env.Warn(warning)
	}
	if err := cmp.Or(ctx.Err(), c.Err()); err != nil {
		return nil, command.SettingsError(err)
	}
	if c.Kind() == plugins.Sink {
		return c, v.checkTopics(ctx, env, c)
	}
	return c, nil
}

// checkTopics tells a cluster that is down and a topic that is missing from one that is empty.
func (v *preview) checkTopics(ctx context.Context, env *worker.Environment, c *plugins.Connector) error {
	client := remote.Brokers{Env: v.env, Addrs: env.Worker["bootstrap.servers"], Timeout: v.brokers.Timeout, Settings: clientsec.Select(env.Worker)}
	return client.WithAdmin(ctx, func(ctx context.Context, admin *kadm.Client) error {
		topics, err := admin.ListTopics(ctx)
		if err == nil && !slices.ContainsFunc(topics.Names(), c.Reads) {
			err = errors.New("the config is valid, but none of the sink's topics exists; create one, or check topics and topics.regex")
		}
		return err
	})
}

func newPreviewedRecord(s task.Sample) previewedRecord {
	record := *s.Record
	r := previewedRecord{Result: "ok", Line: records.NewLine(&record)}
	if record.Partition < 0 {
		r.Partition = nil
	}
	if record.Offset < 0 {
		r.Offset = nil
	}
	if record.Timestamp.IsZero() {
		r.TimestampMs = nil
	}
	switch {
	case s.Err != nil:
		r.Result, r.Error = "failed", s.Err.Error()
	case s.Dropped:
		r.Result = "dropped"
	}
	return r
}

func (v *preview) printTable(records []previewedRecord) error {
	tab := display.NewTable(v.env.Stdout, "RESULT", "TOPIC", "KEY", "VALUE", "HEADERS")
	for _, r := range records {
		var headers []string
		for _, h := range r.Headers {
			headers = append(headers, h.Name+"="+dataText(h.Value, h.ValueBase64))
		}
		tab.Row(r.Result, r.Topic, dataText(r.Key, r.KeyBase64), dataText(r.Value, r.ValueBase64), cmp.Or(strings.Join(headers, ", "), "-"))
	}
	return tab.Flush()
}

// dataText shows the results of records.TextOrBase64 to a person.
func dataText(text, base *string) string {
	switch {
	case text != nil:
		return *text
	case base != nil:
		return "base64:" + *base
	}
	return "null"
}

// failedRecords returns an error with the cause of each failed record, or nil if there is none.
func failedRecords(records []previewedRecord) error {
	var causes []string
	for i, r := range records {
		if r.Error == "" {
			continue
		}
		place := ""
		if r.Partition != nil && r.Offset != nil {
			place = fmt.Sprintf(" (%s:%d, offset %d)", r.Topic, *r.Partition, *r.Offset)
		}
		causes = append(causes, fmt.Sprintf("record %d%s: %s", i+1, place, r.Error))
	}
	if len(causes) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %s failed:\n  %s", len(causes), prose.Count(len(records), "record"), strings.Join(causes, "\n  "))
}
