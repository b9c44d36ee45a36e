//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/history"
	"github.com/moldau/moldau/test/harness/pipeline"
)

func transactionalID(processor int) string { return fmt.Sprint("processor-", processor) }

func txnClientOptions(brokers string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.DisableClientMetrics(), kgo.AlwaysRetryEOF(),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.FetchMaxWait(500 * time.Millisecond),
	}
}

// runProcessor is a processor's process. It writes its events to standard output, without a buffer,
// until it is killed. Processor 0 uses the older transaction protocol.
func runProcessor(number int, brokers string, seed uint64) error {
	log.SetFlags(log.Ltime | log.Lmicroseconds | log.LUTC)
	events := json.NewEncoder(os.Stdout)
	p := &pipeline.Processor{
		TransactionalID: transactionalID(number), Legacy: number == 0,
		// The group waits for a killed member until its session ends, so sessions are short.
		Options: append(txnClientOptions(brokers), kgo.TransactionTimeout(5*time.Second),
			kgo.SessionTimeout(2*time.Second), kgo.RebalanceTimeout(4*time.Second), kgo.HeartbeatInterval(200*time.Millisecond)),
		Rand:   rand.New(rand.NewPCG(seed, 0)),
		Record: func(e history.TxnEvent) { exitOn(events.Encode(e)) },
		Logf:   log.Printf,
	}
	return p.Run(context.Background())
}

// supervise keeps a processor running until running ends. Until killing ends, it kills the processor
// every few seconds and restarts it after a while, sometimes after its transaction has timed out.
func (r *txnRun) supervise(running, killing context.Context, number int, rng *rand.Rand) (kills int, err error) {
	for killing.Err() == nil {
		life, cancel := context.WithTimeout(running, between(rng, time.Second, 20*time.Second))
		err := r.spawnProcessor(life, number, rng.Uint64())
		cancel()
		if err != nil || running.Err() != nil {
			return kills, err
		}
		kills++
		r.say("killed %s", transactionalID(number))
		down := between(rng, 0, time.Second)
		if rng.IntN(8) == 0 {
			down = 6 * time.Second
		}
		_ = pause(killing, down) // restart at once when the kills are over
	}
	if running.Err() != nil {
		return kills, nil
	}
	return kills, r.spawnProcessor(running, number, rng.Uint64())
}

// spawnProcessor runs a processor and records its events. It sends SIGKILL when ctx ends.
func (r *txnRun) spawnProcessor(ctx context.Context, number int, seed uint64) error {
	logFile, err := os.OpenFile(filepath.Join(r.dir, transactionalID(number)+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer logFile.Close()
	cmd := exec.Command("/proc/self/exe", "-processor", strconv.Itoa(number), "-seed", strconv.FormatUint(seed, 10), r.bootstrap)
	cmd.Stderr, cmd.SysProcAttr = logFile, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	kill := func() { _ = cmd.Process.Kill() } // it may have exited already
	defer context.AfterFunc(ctx, kill)()
	err = r.recordEvents(stdout)
	kill()
	if exit := cmd.Wait(); err == nil && ctx.Err() == nil {
		return fmt.Errorf("%s exited by itself (%v); see %s", transactionalID(number), exit, logFile.Name())
	}
	return err
}

func (r *txnRun) recordEvents(from io.Reader) error {
	for events := json.NewDecoder(from); ; {
		var e history.TxnEvent
		switch err := events.Decode(&e); {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return nil // a processor that was killed within an event has not acted on it
		case err != nil:
			return err
		}
		r.pipeline.Record(e)
	}
}
