//go:build manual && unix && !linux

package docs

import (
	"errors"
	"os/exec"
)

// isolated makes cmd fail to start, because only Linux has network namespaces.
func isolated(cmd *exec.Cmd) *exec.Cmd {
	cmd.Err = errors.ErrUnsupported
	return cmd
}

func raiseLoopback() error { return errors.ErrUnsupported }
