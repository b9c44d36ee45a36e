package queuecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/recordview"
)

// The statuses with which a POSIX shell says that it could not start a program.
const (
	statusNotExecutable = 126
	statusNotFound      = 127
)

// A jobCommand is the command of --exec. Nothing of a record becomes part of its text.
type jobCommand struct {
	env    *command.Env
	queue  string
	text   string
	format string
	output *command.OutputFlag
}

// check finds a syntax error or a missing program before any record is taken.
func (j *jobCommand) check(ctx context.Context) error {
	shell := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, "sh", args...)
		cmd.Env = j.env.Environ
		return cmd.CombinedOutput()
	}
	if said, err := shell("-n", "-c", "--", j.text); err != nil {
		return fmt.Errorf("--exec: sh cannot run the command (%w): %s", err, bytes.TrimSpace(said))
	}
	// Only a plain first word is known to be a program without running the command.
	first := regexp.MustCompile(`^\s*([\w./][\w./+-]*)(\s+[^\s(]|\s*$)`).FindStringSubmatch(j.text)
	if first == nil {
		return nil
	}
	var err error
	if strings.Contains(first[1], "/") {
		_, err = exec.LookPath(first[1])
	} else {
		_, err = shell("-c", `command -v "$1"`, "sh", first[1])
	}
	if err != nil {
		return fmt.Errorf("--exec: %s is not found or not executable; no record was taken", first[1])
	}
	return nil
}

// runEach runs the command for records, and reports whether it succeeded for all.
func (j *jobCommand) runEach(records []*kgo.Record) (bool, error) {
	for _, r := range records {
		if done, err := j.run(r); !done {
			return false, err
		}
	}
	return true, nil
}

func (j *jobCommand) run(r *kgo.Record) (bool, error) {
	input, err := j.input(r)
	if err != nil {
		return false, err
	}
	cmd := exec.Command("sh", "-c", "--", j.text)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), display.Unguarded(j.env.Stdout), display.Unguarded(j.env.Stderr)
	cmd.Env = append(slices.Clone(j.env.Environ), "MOLDAU_QUEUE="+j.queue, "MOLDAU_TOPIC="+r.Topic, fmt.Sprint("MOLDAU_PARTITION=", r.Partition),
		fmt.Sprint("MOLDAU_OFFSET=", r.Offset), fmt.Sprint("MOLDAU_DELIVERY_COUNT=", r.DeliveryCount()))
	// A command that got the terminal's Ctrl-C might exit with 0 without having done its work.
	cmd.SysProcAttr = command.OwnProcessGroup()
	if err = cmd.Run(); err == nil {
		return true, nil
	}
	exit, ran := errors.AsType[*exec.ExitError](err)
	if !ran || exit.ExitCode() == statusNotExecutable || exit.ExitCode() == statusNotFound {
		return false, fmt.Errorf("--exec: the command could not be run (%w); offset %d of %s-%d is released, and no more records are taken", err, r.Offset, r.Topic, r.Partition)
	}
	j.env.Warn(fmt.Sprintf("delivery %d of offset %d of %s-%d failed (%v); the record is released", r.DeliveryCount(), r.Offset, r.Topic, r.Partition, err))
	return false, nil
}

// input returns what the command reads.
func (j *jobCommand) input(r *kgo.Record) ([]byte, error) {
	if j.format == "" && !j.output.JSON() {
		return r.Value, nil
	}
	var text bytes.Buffer
	printer, err := (&recordview.Flags{Format: j.format}).NewPrinter(&text, j.output)
	if err == nil {
		err = errors.Join(printer.Print(r), printer.Out.Flush())
	}
	return text.Bytes(), err
}
