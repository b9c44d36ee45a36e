//go:build unix

package nodecmd

import (
	"os"
	"syscall"
)

// restartSignal asks dev to start the nodes that have exited.
var restartSignal os.Signal = syscall.SIGUSR1
