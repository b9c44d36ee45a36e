package command

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
)

// CheckExec finds a syntax error or a missing program in the shell command of --exec, without running it.
func (e *Env) CheckExec(ctx context.Context, text string) error {
	shell := func(args ...string) ([]byte, error) {
		cmd := exec.CommandContext(ctx, "sh", args...)
		cmd.Env = e.Environ
		return cmd.CombinedOutput()
	}
	if said, err := shell("-n", "-c", "--", text); err != nil {
		return fmt.Errorf("--exec: sh cannot run the command (%w): %s", err, bytes.TrimSpace(said))
	}
	// Only a plain first word is known to be a program without running the command.
	first := regexp.MustCompile(`^\s*([\w./][\w./+-]*)(\s+[^\s(]|\s*$)`).FindStringSubmatch(text)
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
		return fmt.Errorf("--exec: %s is not found or not executable", first[1])
	}
	return nil
}
