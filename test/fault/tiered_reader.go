//go:build linux

package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/history"
)

const (
	// printedFormat is what a reader prints for each record. It is the format of kafka-console-consumer.
	printedFormat = "Partition:%d\tOffset:%d\t%s\n"
	// readerStallMax is how long a reader may get nothing. Outages can follow each other closely.
	readerStallMax = 3 * recoveryMax
)

// A tieredReader starts a consumer's process again and again. It belongs to one goroutine.
type tieredReader struct {
	*tieredRun
	name    string
	command []string

	rounds, records int
	remote          int // records that had left the leader's disk before their round began
}

// newReader takes NAME=COMMAND, with {brokers} and {topic} in it.
func (r *tieredRun) newReader(command string) *tieredReader {
	name, command, _ := strings.Cut(command, "=")
	command = strings.NewReplacer("{brokers}", r.cluster.Addresses(), "{topic}", topic).Replace(command)
	return &tieredReader{tieredRun: r, name: name, command: strings.Fields(command)}
}

func (r *tieredReader) readRepeatedly(ctx, running context.Context) error {
	for pause(running, 5*time.Second) == nil {
		if err := r.readOnce(ctx); err != nil {
			return err
		}
	}
	return nil
}

// readOnce reads the topic from its start to what is committed now.
func (r *tieredReader) readOnce(ctx context.Context) error {
	var starts offsets
	waiting, cancel := context.WithTimeout(ctx, readerStallMax)
	defer cancel()
	for {
		var err error
		if starts, err = r.localStarts(waiting); err == nil {
			break
		}
		if pause(waiting, time.Second) != nil {
			return fmt.Errorf("listing the local start offsets: %w", err)
		}
	}
	log, err := os.OpenFile(filepath.Join(r.dir, r.name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	cmd := exec.CommandContext(ctx, r.command[0], r.command[1:]...)
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	stalled := time.AfterFunc(readerStallMax, func() { stop(fmt.Errorf("no record for %v", readerStallMax)) })
	defer stalled.Stop()
	if err = r.follow(out, starts, stalled); err != nil {
		err = fmt.Errorf("%s: %w; see %s", r.name, errors.Join(context.Cause(ctx), err), log.Name())
	}
	stop(nil)
	_ = cmd.Wait() // it was killed
	r.rounds++
	r.say("%s has finished read %d", r.name, r.rounds)
	return err
}

// follow adds a consumer's output to the transcript.
func (r *tieredReader) follow(out io.Reader, localStarts offsets, stalled *time.Timer) error {
	var counts [partitions]int
	var next offsets
	lines := bufio.NewReader(out)
	for ends := r.written.committedEnds(); !reached(next, ends); {
		line, err := lines.ReadString('\n')
		if err != nil {
			return fmt.Errorf("exited at offsets %v of %v: %w", next, ends, err)
		}
		got, ok := parsePrinted(line)
		if !ok {
			return fmt.Errorf("printed %q, which nobody wrote", line)
		}
		if err := r.transcript.add(counts[got.Partition], got); err != nil {
			return err
		}
		if next[got.Partition] < ends[got.Partition] { // new records of other partitions are no progress
			stalled.Reset(readerStallMax)
			r.records++
		}
		if got.Offset < localStarts[got.Partition] {
			r.remote++
		}
		counts[got.Partition]++
		next[got.Partition] = got.Offset + 1
	}
	return nil
}

func parsePrinted(line string) (r history.Read, ok bool) {
	var text string
	if _, err := fmt.Sscanf(line, printedFormat, &r.Partition, &r.Offset, &text); err != nil {
		return r, false
	}
	value, err := hex.DecodeString(text)
	if err != nil {
		return r, false
	}
	r.ID, ok = history.Open(r.Partition, value)
	return r, ok
}

// runTieredReader is the franz-go reader. It takes BOOTSTRAP TOPIC and runs until it is killed.
func runTieredReader(args []string) error {
	if len(args) != 2 {
		return fmt.Errorf("%d arguments, not BOOTSTRAP TOPIC", len(args))
	}
	// Without the control records, the client can report data loss that did not happen after a leader change.
	cl, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(args[0], ",")...),
		kgo.ConsumeTopics(args[1]),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(),
		kgo.AlwaysRetryEOF(),
	)
	if err != nil {
		return err
	}
	defer cl.Close()
	out := bufio.NewWriter(os.Stdout)
	for {
		fetches := cl.PollFetches(context.Background())
		for _, e := range fetches.Errors() { // the client goes on, and the transcript shows whether it skips anything
			fmt.Fprintf(os.Stderr, "partition %d: %v\n", e.Partition, e.Err)
		}
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				fmt.Fprintf(out, printedFormat, r.Partition, r.Offset, r.Value)
			}
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}
}
