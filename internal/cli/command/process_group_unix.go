//go:build unix && !linux

package command

import "syscall"

// OwnProcessGroup keeps the signals of the terminal from a node, so that the one which it is sent is its only one: a second ends it at
// once.
func OwnProcessGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}
