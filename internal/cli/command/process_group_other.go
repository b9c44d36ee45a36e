//go:build !unix

package command

import "syscall"

// OwnProcessGroup returns no attributes. The console sends Ctrl-C to all of its processes, the child
// included.
func OwnProcessGroup() *syscall.SysProcAttr { return nil }
