//go:build !unix

package nodecmd

import "os"

// restartSignal is nil, because the system has no signal to spare.
var restartSignal os.Signal
