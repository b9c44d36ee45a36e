package connectcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/connect/rest"
)

const connectOffsetsHelp = `Show a connector's offsets. With --set, --file or --reset, change them first, for which the connector
must be stopped (moldau connect stop).

--set takes PARTITION=OFFSET as the table shows them, or PARTITION=null to delete the offset:

  a sink     orders:0=1500
  a source   '{"filename":"/var/log/app.log"}={"position":0}'

--file takes what -o json prints, from a file or - for standard input.`

// offsetFlags say how to change a connector's offsets.
type offsetFlags struct {
	set   []string
	file  string
	reset bool
}

func connectOffsets(env *command.Env) *cobra.Command {
	client, output, flags := remote.REST{Env: env}, command.OutputFlag{}, offsetFlags{}
	cmd := &cobra.Command{
		Use:   "offsets CONNECTOR",
		Short: "Show, set or reset a connector's offsets",
		Long:  connectOffsetsHelp,
		Args:  command.Args(1, 1, "one connector"),
		RunE: command.Run(func(cmd *cobra.Command, args []string) error {
			var offsets rest.Offsets
			err := flags.apply(cmd.Context(), &client, args[0])
			if err == nil {
				err = callConnector(cmd.Context(), &client, http.MethodGet, args[0], "/offsets", nil, &offsets)
			}
			if err != nil {
				return err
			}
			return printOffsets(env, offsets, &output)
		}),
	}
	client.AddForConnect(cmd)
	output.Add(cmd, "table", "json")
	cmd.Flags().StringArrayVar(&flags.set, "set", nil, "set the offset of one partition, PARTITION=OFFSET; may be repeated")
	cmd.Flags().StringVar(&flags.file, "file", "", "set the offsets in this JSON file")
	cmd.Flags().BoolVar(&flags.reset, "reset", false, "delete all offsets, so that the connector starts over")
	cmd.MarkFlagsMutuallyExclusive("set", "file", "reset")
	_ = cmd.MarkFlagFilename("file", "json")
	cmd.ValidArgsFunction = command.FirstArgument(completeConnectors(&client))
	return cmd
}

func (f *offsetFlags) apply(ctx context.Context, client *remote.REST, name string) error {
	body, err := f.changes(ctx, client.Env)
	switch {
	case err != nil:
		return err
	case f.reset:
		err = callConnector(ctx, client, http.MethodDelete, name, "/offsets", nil, nil)
	case body != nil:
		err = callConnector(ctx, client, http.MethodPatch, name, "/offsets", body, nil)
	}
	if remote.HasStatus(err, http.StatusBadRequest) && strings.Contains(strings.ToLower(err.Error()), "stopped") {
		return fmt.Errorf("connector %q must be stopped before its offsets are changed; run moldau connect stop %s", name, prose.ShellWord(name))
	}
	return err
}

// changes returns the body of a PATCH, or nil if the flags ask for none.
func (f *offsetFlags) changes(ctx context.Context, env *command.Env) (any, error) {
	if f.file != "" {
		label, text, err := env.ReadText(ctx, f.file)
		if err != nil {
			return nil, err
		}
		var body map[string]json.RawMessage // passed on as it is: the worker checks it
		if err := rest.Unmarshal([]byte(text), &body); err != nil {
			return nil, fmt.Errorf("%s is not what connect offsets -o json prints: %w", label, err)
		}
		return body, nil
	}
	if len(f.set) == 0 {
		return nil, nil
	}
	var body rest.Offsets
	for _, text := range f.set {
		offset, ok := parseConnectorOffset(text)
		if !ok {
			return nil, command.Usagef(`--set %s: write it as TOPIC:PARTITION=OFFSET for a sink, or as two JSON objects, {...}={...}, for a source`, text)
		}
		body.Offsets = append(body.Offsets, offset)
	}
	return body, nil
}

var sinkOffset = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([^{:=]+):(\d+)=(\d+|null)$`)
})

// parseConnectorOffset reads PARTITION=OFFSET in the forms of offsetTexts.
func parseConnectorOffset(text string) (o rest.Offset, ok bool) {
	if m := sinkOffset().FindStringSubmatch(text); m != nil {
		partition, err := strconv.ParseInt(m[2], 10, 32)
		o.Partition = map[string]any{"kafka_topic": m[1], "kafka_partition": partition}
		if m[3] == "null" {
			return o, err == nil
		}
		offset, offsetErr := strconv.ParseInt(m[3], 10, 64)
		o.Offset = map[string]any{"kafka_offset": offset}
		return o, err == nil && offsetErr == nil
	}
	rest, ok := cutJSON(text, &o.Partition)
	if rest, found := strings.CutPrefix(rest, "="); ok && found {
		rest, ok = cutJSON(rest, &o.Offset)
		return o, ok && rest == ""
	}
	return o, false
}

// cutJSON decodes the value at the start of text, and returns what follows it.
func cutJSON(text string, into any) (rest string, ok bool) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	err := decoder.Decode(into)
	return strings.TrimSpace(text[decoder.InputOffset():]), err == nil
}

func printOffsets(env *command.Env, offsets rest.Offsets, output *command.OutputFlag) error {
	slices.SortFunc(offsets.Offsets, func(a, b rest.Offset) int { return strings.Compare(offsetOrder(a), offsetOrder(b)) })
	if output.JSON() {
		return display.PrintJSON(env.Stdout, offsets)
	}
	tab := display.NewTable(env.Stdout, "PARTITION", "OFFSET")
	for _, o := range offsets.Offsets {
		tab.Row(offsetTexts(o))
	}
	return tab.Flush()
}

func isSinkOffset(o rest.Offset) bool {
	return len(o.Partition) == 2 && o.Partition["kafka_topic"] != nil && o.Partition["kafka_partition"] != nil && o.Offset["kafka_offset"] != nil
}

func offsetTexts(o rest.Offset) (partition, offset string) {
	if isSinkOffset(o) {
		return fmt.Sprintf("%v:%v", o.Partition["kafka_topic"], o.Partition["kafka_partition"]), fmt.Sprint(o.Offset["kafka_offset"])
	}
	return compactJSON(o.Partition), compactJSON(o.Offset)
}

// offsetOrder returns a key that sorts a sink's partitions by topic and number.
func offsetOrder(o rest.Offset) string {
	if isSinkOffset(o) {
		return fmt.Sprintf("%v %10v", o.Partition["kafka_topic"], o.Partition["kafka_partition"])
	}
	return compactJSON(o.Partition)
}

func compactJSON(decoded map[string]any) string {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(decoded) // what was decoded can be encoded
	return strings.TrimSpace(b.String())
}
