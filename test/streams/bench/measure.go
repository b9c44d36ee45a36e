//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// side is one of the two libraries.
type side struct {
	name    string
	command []string
}

// mark is a worker's progress and cost since its start.
type mark struct {
	records   int64
	cpu, wall time.Duration
	peakRSS   int64 // bytes
}

// result is the measured part of a run: the second half of the input, or for a workload that
// resumes, the time from the restart to the first record.
type result struct {
	mark
	outputs int64 // offsets of the output topic, including transaction markers
}

func (b *bench) measure(ctx context.Context, w workload, s side) (result, error) {
	app := w.name + "-" + s.name
	admin := kadm.NewClient(b.client)
	if _, err := admin.CreateTopic(ctx, partitions, 1, nil, app); err != nil {
		return result{}, fmt.Errorf("create topic %s: %w", app, err)
	}
	command := append(s.command[:len(s.command):len(s.command)], b.workerArgs(w, app)...)
	if w.resume {
		if _, err := runWorker(ctx, command, "warm"); err != nil {
			return result{}, err
		}
		marks, err := runWorker(ctx, command, "first")
		return result{mark: marks["first"]}, err
	}
	marks, err := runWorker(ctx, command, "")
	if err != nil {
		return result{}, err
	}
	warm, done := marks["warm"], marks["done"]
	r := result{mark: mark{done.records - warm.records, done.cpu - warm.cpu, done.wall - warm.wall, done.peakRSS}}
	ends, err := admin.ListEndOffsets(ctx, app)
	if err != nil {
		return result{}, err
	}
	ends.Each(func(o kadm.ListedOffset) { r.outputs += o.Offset })
	return r, ends.Error()
}

// workerArgs returns BROKERS APP STATE_DIR TOPOLOGY INPUTS RECORDS EXACTLY_ONCE COMMIT_MS.
// The output topic has the name of the application.
func (b *bench) workerArgs(w workload, app string) []string {
	var topics []string
	records := 0
	for _, in := range w.inputs {
		topics = append(topics, in.topic)
		records += in.records
	}
	return []string{
		b.brokers, app, filepath.Join(b.dir, app), w.topology, strings.Join(topics, ","),
		strconv.Itoa(records), strconv.FormatBool(w.exactlyOnce), fmt.Sprint(w.commit.Milliseconds()),
	}
}

// runWorker returns the marks of a worker by name. It kills the worker with SIGKILL at the mark
// killAt, if that is not empty.
func runWorker(ctx context.Context, command []string, killAt string) (map[string]mark, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	marks := map[string]mark{}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		name, m := "", mark{wall: time.Since(start)}
		if _, err := fmt.Sscan(lines.Text(), &name, &m.records, &m.cpu, &m.peakRSS); err != nil {
			fmt.Fprintln(os.Stderr, lines.Text()) // the JVM prints its warnings here
			continue
		}
		if marks[name] = m; name == killAt {
			_ = cmd.Process.Kill() // fails only if it has exited
			_ = cmd.Wait()         // reports the signal
			return marks, nil
		}
	}
	if err := cmd.Wait(); err != nil {
		return nil, fmt.Errorf("worker: %w", err)
	}
	if _, ok := marks["done"]; !ok || killAt != "" {
		return nil, fmt.Errorf("the worker exited early, with the marks %v", marks)
	}
	return marks, nil
}
