package nodecmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"
)

// restartGrace is how long a request to restart waits for a node to exit. When one command kills a
// node and the next asks for it back, the request can arrive first.
const restartGrace = 2 * time.Second

// start starts the process of a node that is not running.
func (c *devRun) start(ctx context.Context, n *devNode) (err error) {
	if n.cmd, err = n.command(ctx, c.env, c.flags); err == nil {
		started := make(chan error)
		go n.run(started, c.ended)
		err = <-started
	}
	if err != nil {
		return fmt.Errorf("node %d cannot be started: %w", n.id, err)
	}
	c.running++
	return nil
}

// restart starts the nodes that have exited, on the data that they left.
func (c *devRun) restart(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	if len(c.exited) == 0 {
		c.restartUntil = time.Now().Add(restartGrace)
		return
	}
	exited := c.exited
	c.exited, c.restartUntil = nil, time.Time{}
	for _, n := range exited {
		if err := c.start(ctx, n); err != nil {
			c.exited = append(c.exited, n)
			fmt.Fprintln(c.out, err)
			continue
		}
		fmt.Fprintf(c.out, "node %d at %s was started again as process %d\n", n.id, n.addr, n.cmd.Process.Pid)
	}
}

// restartCommand is the shell command that makes this process call restart.
func restartCommand() string { return fmt.Sprintf("kill -USR1 %d", os.Getpid()) }

// printFailureHelp says how to kill each node and bring it back.
func printFailureHelp(w io.Writer, nodes []*devNode) error {
	if restartSignal == nil {
		return nil
	}
	text := "\nTo see a failover, kill a node from another terminal, then bring it back:\n"
	for _, n := range nodes {
		text += fmt.Sprintf("  node %d   kill -9 %d\n", n.id, n.cmd.Process.Pid)
	}
	_, err := fmt.Fprintf(w, "%s  restart  %s\n", text, restartCommand())
	return err
}
