//go:build !unix

package cli

import (
	"os"
	"syscall"
)

// restartSignal is nil, because the system has no signal to spare.
var restartSignal os.Signal

// ownGroup leaves a node to the console's own Ctrl-C, which goes to all of its processes.
func ownGroup() *syscall.SysProcAttr { return nil }
