package recordcmd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/recordview"
	"github.com/moldau/moldau/internal/cli/remote"
)

func perfConsume(env *command.Env) *cobra.Command {
	client, output, flags := remote.Brokers{Env: env}, command.OutputFlag{}, catFlags{exitAtEnd: true}
	cmd := &cobra.Command{
		Use:     "consume TOPIC...",
		Short:   "Read topics to their current end, and report throughput",
		Long:    "Read topics to their current end and discard the records. No group is joined and nothing is committed.",
		Example: "  moldau perf consume load\n  moldau perf consume load --from -100000 -p 0",
		Args:    command.Args(1, -1, "at least one topic"),
		RunE: command.Run(func(cmd *cobra.Command, topics []string) error {
			if err := flags.check(cmd); err != nil {
				return err
			}
			c, err := newConsumer(cmd.Context(), env, &client, &flags, &recordview.Printer{Out: bufio.NewWriter(io.Discard)}, topics)
			if err != nil {
				return err
			}
			began := time.Now()
			err = c.run(cmd.Context())
			if c.printed > 0 {
				return errors.Join(err, printPerf(env, newPerfResult(c.printed, c.printedBytes, c.lastRecord.Sub(began)), &output))
			}
			if err == nil {
				err = fmt.Errorf("there are no records to read; write some with moldau perf produce %s", topics[0])
			}
			return err
		}),
	}
	client.Add(cmd)
	output.Add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.CompleteTopics
	flags.addRange(cmd)
	return cmd
}
