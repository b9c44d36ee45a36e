//go:build !unix

package clustercmd

import "os/exec"

// detach does nothing: the console sends Ctrl-C to all of its processes.
func detach(*exec.Cmd) {}

// Kill ends the command, unless it has just ended.
func (c restartCommand) Kill() { _ = c.Process.Kill() }
