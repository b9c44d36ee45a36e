package monitorcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/term"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

// topIntervalMin keeps top from loading the cluster that it watches.
const topIntervalMin = 100 * time.Millisecond

// topFlags holds the flags of top.
type topFlags struct {
	client       remote.Brokers
	output       command.OutputFlag
	interval     time.Duration
	frames, rows int
}

// topFrame is one line of top -o json.
type topFrame struct {
	TimeMs           int64   `json:"time_ms"`
	Brokers          int     `json:"brokers"`
	TopicCount       int     `json:"topic_count"` // also those beyond --rows, as in the next three
	GroupCount       int     `json:"group_count"`
	RecordsPerSecond float64 `json:"records_per_second"`
	BytesPerSecond   float64 `json:"bytes_per_second"`
	admin.Traffic
	Errors []string `json:"errors"` // why figures are missing
}

// NewTopCommand returns the command moldau top.
func NewTopCommand(env *command.Env) *cobra.Command {
	flags := topFlags{client: remote.Brokers{Env: env}}
	cmd := &cobra.Command{
		Use:   "top [TOPIC...]",
		Short: "Watch the traffic of topics and the lag of groups",
		Long: `Watch the busiest topics and the groups with the most lag, until q, Ctrl-C or for --frames. The rates come from offsets
and log sizes, so this works on any Kafka cluster. A group's rate follows its commits.

On a terminal each frame replaces the last. Otherwise frames follow each other, with -o json one on a line.`,
		Example: "  moldau top\n  moldau top orders -n 1 -o json",
		RunE: command.Run(func(cmd *cobra.Command, topics []string) error {
			switch {
			case flags.interval < topIntervalMin:
				return command.Usagef("--interval must be at least %v", topIntervalMin)
			case flags.frames < 0 || flags.rows < 1:
				return command.Usagef("--frames cannot be negative, and --rows must be 1 or more")
			}
			client, err := flags.client.Dial(cmd.Context())
			if err != nil {
				return err
			}
			defer client.Close()
			return flags.run(cmd.Context(), client, topics)
		}),
	}
	flags.client.Add(cmd)
	flags.output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = flags.client.CompleteTopics
	cmd.Flags().DurationVarP(&flags.interval, "interval", "i", 2*time.Second, "the time between frames")
	cmd.Flags().IntVarP(&flags.frames, "frames", "n", 0, "exit after this many frames; 0 runs until q or Ctrl-C")
	cmd.Flags().IntVar(&flags.rows, "rows", 20, "the most topics, and the most groups, in a frame")
	return cmd
}

func (f *topFlags) run(ctx context.Context, client *kgo.Client, topics []string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if f.redraws() && f.client.Env.Interactive() {
		restore, err := cancelOnKey(f.client.Env, cancel)
		if err != nil {
			return fmt.Errorf("cannot read keys from the terminal: %w", err)
		}
		defer restore()
	}
	switch err := f.watch(ctx, client, topics); {
	case ctx.Err() == nil:
		return err
	case f.frames == 0 || errors.Is(context.Cause(ctx), errQuit): // Ctrl-C is how an endless top ends
		return nil
	default:
		return command.ErrInterrupted
	}
}

// watch shows frames. Once it has a first sample it outlasts failures, which it shows in the frames;
// it fails if the last frame is incomplete.
func (f *topFlags) watch(ctx context.Context, client *kgo.Client, topics []string) error {
	earlier, err := f.sample(ctx, client, topics, 0)
	if earlier == nil {
		return err
	}
	for n := 0; n < f.frames || f.frames == 0; n++ {
		if !kclient.Sleep(ctx, f.interval) {
			return ctx.Err()
		}
		rows := f.visibleRows()
		var s *admin.Sample
		if s, err = f.sample(ctx, client, topics, rows); ctx.Err() != nil {
			return ctx.Err()
		}
		if err := f.show(newTopFrame(earlier, s, err, rows), n == 0); err != nil {
			return err
		}
		earlier = cmp.Or(s, earlier)
	}
	return err
}

// sample reads the lag in seconds, which costs fetches, only for as many groups as are shown.
func (f *topFlags) sample(ctx context.Context, client *kgo.Client, topics []string, rows int) (*admin.Sample, error) {
	ctx, cancel := context.WithTimeout(ctx, f.client.Timeout)
	defer cancel()
	s, err := admin.TakeSample(ctx, client, topics)
	if s != nil {
		err = errors.Join(err, admin.ReadLagSeconds(ctx, client, s.Groups[:min(rows, len(s.Groups))], time.Now()))
	}
	if err != nil {
		err = errors.Join(err, f.client.DialErrors())
	}
	return s, err
}

// redraws reports whether each frame replaces the last.
func (f *topFlags) redraws() bool {
	return !f.output.JSON() && f.frames != 1 && f.client.Env.IsTerminal(f.client.Env.Stdout)
}

// visibleRows is --rows, or less if the terminal is too low for two tables of that length.
func (f *topFlags) visibleRows() int {
	const otherLines = 8 // the summary, the headings, an error and the cursor
	if out, ok := display.Unguarded(f.client.Env.Stdout).(*os.File); ok && f.redraws() {
		if _, height, err := term.GetSize(int(out.Fd())); err == nil && height > 0 {
			return max(1, min(f.rows, (height-otherLines)/2))
		}
	}
	return f.rows
}

// newTopFrame takes a nil s for a cluster that did not respond.
func newTopFrame(earlier, s *admin.Sample, err error, rows int) topFrame {
	frame := topFrame{TimeMs: time.Now().UnixMilli(), Traffic: admin.Traffic{Topics: []admin.TopicTraffic{}, Groups: []admin.GroupTraffic{}}, Errors: []string{}}
	if err != nil {
		frame.Errors = slices.Compact(strings.Split(err.Error(), "\n"))
	}
	if s == nil {
		return frame
	}
	traffic := s.Since(earlier)
	frame.Brokers, frame.TopicCount, frame.GroupCount = s.Brokers, len(traffic.Topics), len(traffic.Groups)
	for _, t := range traffic.Topics {
		frame.RecordsPerSecond += *cmp.Or(t.RecordsPerSecond, new(0.0))
		frame.BytesPerSecond += *cmp.Or(t.BytesPerSecond, new(0.0))
	}
	frame.Topics, frame.Groups = traffic.Topics[:min(rows, frame.TopicCount)], traffic.Groups[:min(rows, frame.GroupCount)]
	return frame
}

// show writes a frame with one call, so that a terminal does not flicker.
func (f *topFlags) show(frame topFrame, first bool) error {
	if f.output.JSON() {
		return json.NewEncoder(f.client.Env.Stdout).Encode(frame)
	}
	var out bytes.Buffer
	if !first && !f.redraws() {
		out.WriteByte('\n')
	}
	if err := frame.print(f.client.Env, &out); err != nil {
		return err
	}
	text := display.SafeLines(out.String())
	if f.redraws() {
		const home, eraseRight, eraseBelow, clearScreen = "\x1b[H", "\x1b[K", "\x1b[J", "\x1b[2J"
		if text = home + strings.ReplaceAll(text, "\n", eraseRight+"\r\n") + eraseBelow; first {
			text = clearScreen + text
		}
	}
	_, err := io.WriteString(display.Unguarded(f.client.Env.Stdout), text)
	return err
}

func (t topFrame) print(env *command.Env, w *bytes.Buffer) error {
	fmt.Fprint(w, time.UnixMilli(t.TimeMs).Format(time.TimeOnly))
	if t.Brokers > 0 {
		fmt.Fprintf(w, "  %s, %s, %s  in: %s records/s, %s/s", prose.Count(t.Brokers, "broker"), prose.Count(t.TopicCount, "topic"),
			prose.Count(t.GroupCount, "group"), rateText(&t.RecordsPerSecond), prose.Bytes(int64(t.BytesPerSecond)))
	}
	fmt.Fprintln(w)
	for _, text := range t.Errors {
		fmt.Fprint(w, env.WrapText("! ", "  ", text))
	}
	if t.Brokers == 0 {
		return nil
	}
	fmt.Fprintln(w)
	tab := display.NewTable(w, "TOPIC", "PARTITIONS", "RECORDS/S", "BYTES/S", "SIZE")
	tab.Columns = display.TerminalWidth(env.Stdout)
	for _, topic := range t.Topics {
		tab.Row(topic.Name, topic.Partitions, rateText(topic.RecordsPerSecond), display.BytesText(topic.BytesPerSecond), display.BytesText(topic.Bytes))
	}
	if err := tab.Flush(); err != nil {
		return err
	}
	fmt.Fprintln(w)
	tab = display.NewTable(w, "GROUP", "STATE", "MEMBERS", "RECORDS/S", "LAG", "LAG TIME")
	tab.Columns = display.TerminalWidth(env.Stdout)
	for _, g := range t.Groups {
		tab.Row(g.Name, g.State, g.Members, rateText(g.RecordsPerSecond), display.NumberText(g.Lag), display.SecondsText(g.LagSeconds))
	}
	return tab.Flush()
}

func rateText(rate *float64) string {
	switch {
	case rate == nil:
		return "-"
	case *rate > 0 && *rate < 10:
		return fmt.Sprintf("%.1f", *rate)
	}
	return fmt.Sprintf("%.0f", *rate)
}
