package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
)

func (p *Program) perfConsume() *cobra.Command {
	client, output, flags := clientFlags{p: p}, outputFlag{}, catFlags{exitAtEnd: true}
	cmd := &cobra.Command{
		Use:     "consume TOPIC...",
		Short:   "Read topics to their current end, and report throughput",
		Long:    "Read topics to their current end and discard the records. No group is joined and nothing is committed.",
		Example: "  moldau perf consume load\n  moldau perf consume load --from -100000 -p 0",
		Args:    names(1, -1, "at least one topic"),
		RunE: run(func(cmd *cobra.Command, topics []string) error {
			if err := flags.check(cmd); err != nil {
				return err
			}
			c, err := p.newConsumer(cmd.Context(), &client, &flags, &recordPrinter{out: bufio.NewWriter(io.Discard)}, topics)
			if err != nil {
				return err
			}
			began := time.Now()
			err = c.run(cmd.Context())
			if c.printed > 0 {
				return errors.Join(err, p.printPerf(newPerfResult(c.printed, c.printedBytes, c.lastRecord.Sub(began)), &output))
			}
			if err == nil {
				err = fmt.Errorf("there are no records to read; write some with moldau perf produce %s", topics[0])
			}
			return err
		}),
	}
	client.add(cmd)
	output.add(cmd, "table", "json")
	cmd.ValidArgsFunction = client.completeTopics
	flags.addRange(cmd)
	return cmd
}
