//go:build unix

package clustercmd

import (
	"os/exec"
	"syscall"
)

// detach gives a command a session of its own. Ctrl-C then reaches neither a restart that is half done
// nor the nodes that earlier commands have started, and a password prompt fails instead of hanging.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

// Kill ends the command with its children, unless it has just ended.
func (c restartCommand) Kill() { _ = syscall.Kill(-c.Pid(), syscall.SIGKILL) }
