package command

import "syscall"

// OwnProcessGroup returns attributes that put a child in its own process group, so that the
// terminal's signals do not reach it. The child then gets only the signal that its parent sends; a
// second one would make a node exit at once. On Linux, the child also gets SIGINT if this process
// is killed.
func OwnProcessGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGINT}
}
