//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
)

// consumedFormat is what a consumer prints for each record. It is the format of kafka-console-consumer.
const consumedFormat = "Partition:%d\tOffset:%d\n"

// rackConsumer is a process in a site's network namespace that reads a topic from its start. It
// must print every offset once and in order.
type rackConsumer struct {
	name string
	cmd  *exec.Cmd

	mu struct {
		sync.Mutex
		next [partitions]int64
		last time.Time // when the latest record was printed
		err  error
	}
}

// startRackConsumer starts NAME=COMMAND in a site. Its standard error goes to a file in dir.
func startRackConsumer(site int32, command, dir string) (*rackConsumer, error) {
	name, command, _ := strings.Cut(command, "=")
	log, err := os.CreateTemp(dir, name+"-*.log")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	argv := append(inside(site), strings.Fields(command)...)
	c := &rackConsumer{name: name, cmd: exec.Command(argv[0], argv[1:]...)}
	c.cmd.Stderr = log
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := c.cmd.Start(); err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	go func() {
		err := c.follow(out)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.err = fmt.Errorf("%s: %w; see %s", name, err, log.Name())
	}()
	return c, nil
}

// follow reads the consumer's output, and returns why it stopped.
func (c *rackConsumer) follow(out io.Reader) error {
	lines := bufio.NewReader(out)
	for {
		line, err := lines.ReadString('\n')
		if err != nil {
			return fmt.Errorf("exited: %w", err)
		}
		var partition uint
		var offset int64
		if _, err := fmt.Sscanf(line, consumedFormat, &partition, &offset); err != nil || partition >= partitions {
			return fmt.Errorf("printed %q", line)
		}
		c.mu.Lock()
		want := c.mu.next[partition]
		if offset == want {
			c.mu.next[partition], c.mu.last = offset+1, time.Now()
		}
		c.mu.Unlock()
		if offset != want {
			return fmt.Errorf("got offset %d of partition %d instead of %d", offset, partition, want)
		}
	}
}

// await waits until the consumer has read up to ends, and returns when it got the last record.
func (c *rackConsumer) await(ctx context.Context, ends [partitions]int64) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, recoveryMax)
	defer cancel()
	for {
		c.mu.Lock()
		next, last, err := c.mu.next, c.mu.last, c.mu.err
		c.mu.Unlock()
		if err != nil || next == ends {
			return last, err
		}
		if err := pause(ctx, nodes.Poll); err != nil {
			return last, fmt.Errorf("%s has read up to %v of %v: %w", c.name, next, ends, ctx.Err())
		}
	}
}

func (c *rackConsumer) stop() {
	_ = c.cmd.Process.Kill() // it may have exited already
	_ = c.cmd.Wait()
}

// runRackConsumer is the franz-go consumer. It takes BOOTSTRAP TOPIC RACK and runs until it is killed.
func runRackConsumer(args []string) error {
	if len(args) != 3 {
		return fmt.Errorf("%d arguments, not BOOTSTRAP TOPIC RACK", len(args))
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(args[0], ",")...), kgo.ConsumeTopics(args[1]), kgo.Rack(args[2]),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer cl.Close()
	for {
		fetches := cl.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) { fmt.Printf(consumedFormat, r.Partition, r.Offset) })
	}
}
