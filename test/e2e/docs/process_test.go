//go:build manual && unix

package docs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stepTimeout only ends a step that hangs. It leaves time for a build with an empty cache.
const stepTimeout = 10 * time.Minute

// A process is a shell that runs one block, in a process group of its own.
type process struct {
	t              *testing.T
	ctx            context.Context
	cmd            *exec.Cmd
	stdout, stderr string        // files
	exited         chan struct{} // closed once err is set
	err            error
}

func (s *session) start(script string) *process {
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	dir := s.t.TempDir()
	p := &process{t: s.t, ctx: ctx, stdout: filepath.Join(dir, "stdout"), stderr: filepath.Join(dir, "stderr"), exited: make(chan struct{})}
	writeFile(s.t, p.stdout, "", 0o644)
	writeFile(s.t, p.stderr, "", 0o644)
	prologue := fmt.Sprintf("exec >>%q 2>>%q\nsource %q\nset -euo pipefail\n", p.stdout, p.stderr, s.variables())
	p.cmd = exec.CommandContext(ctx, "bash", "-c", prologue+script)
	p.cmd.Dir = s.dir
	p.cmd.Env = append(readerEnvironment(), "TMPDIR="+s.scratch, "XDG_CONFIG_HOME="+s.scratch)
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p.cmd.Cancel = func() error { return p.signal(syscall.SIGKILL) }
	if err := p.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.exited)
	}()
	s.t.Cleanup(func() {
		cancel()
		<-p.exited
	})
	return p
}

func (p *process) signal(sig syscall.Signal) error { return syscall.Kill(-p.cmd.Process.Pid, sig) }

func (p *process) output() string { return readFile(p.t, p.stdout) + readFile(p.t, p.stderr) }

func (p *process) hasExited() bool {
	select {
	case <-p.exited:
		return true
	default:
		return false
	}
}

// readerEnvironment drops the variables that would change what make does, or point the commands
// at somebody's real cluster.
func readerEnvironment() []string {
	var env []string
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "MOLDAU_") && !strings.HasPrefix(v, "MAKE") {
			env = append(env, v)
		}
	}
	return env
}
