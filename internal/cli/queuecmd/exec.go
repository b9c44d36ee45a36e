package queuecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"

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
	if err := j.env.CheckExec(ctx, j.text); err != nil {
		return fmt.Errorf("%w; no record was taken", err)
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
