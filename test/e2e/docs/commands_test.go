//go:build manual && unix

package docs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stepTimeout only ends a step that hangs. It leaves time for a build with an empty cache.
const stepTimeout = 5 * time.Minute

// ready matches what moldau dev and moldau server print once they serve clients.
var ready = regexp.MustCompile(`Moldau is ready|msg=ready`)

func TestCommandsWorkInOrder(t *testing.T) {
	for _, program := range []string{"bash", "git", "make", "kcat"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("%v; install it to run the commands of the manual", err)
		}
	}
	s := &session{t: t, dir: copyRepository(t), scratch: t.TempDir()}
	writeFile(t, s.variables(), fmt.Sprintf("export KAFKA_LOGS=%q\n", kafkaLogDir(t)), 0o644)
	for _, page := range tutorial {
		for _, step := range readSteps(t, page) {
			if err := s.do(step); err != nil {
				t.Fatalf("%s:%d:\n%s%v", page, step.line, step.text, err)
			}
		}
		if s.server != nil {
			t.Fatalf("%s leaves a server running, which would collide with the next page", page)
		}
	}
}

// A session is a reader with two terminals: one for a server, and one for everything else.
type session struct {
	t       *testing.T
	dir     string // the working directory of every block
	scratch string
	server  *process // nil while none runs
	printed string   // the standard output of the last block that was run
}

// variables returns the file that carries exported variables from one block to the next.
func (s *session) variables() string { return filepath.Join(s.scratch, "variables") }

func (s *session) do(step step) error {
	if s.server != nil && s.server.hasExited() {
		return fmt.Errorf("the server exited before this step: %v\n%s", s.server.err, s.server.output())
	}
	switch step.action {
	case "run":
		return s.run(step.text)
	case "background":
		return s.startServer(step.text)
	case "interrupt":
		return s.interruptServer()
	case "output":
		if s.printed != step.text {
			return fmt.Errorf("is not the output, which was:\n%s", s.printed)
		}
	}
	return nil
}

func (s *session) run(script string) error {
	p := s.start(script + fmt.Sprintf("export -p >%q\n", s.variables()))
	<-p.exited
	if p.err != nil {
		return fmt.Errorf("%w\n%s", p.err, p.output())
	}
	s.printed = readFile(s.t, p.stdout)
	s.t.Logf("$ %s%s", script, p.output())
	return nil
}

func (s *session) startServer(script string) error {
	if s.server != nil {
		return errors.New("the previous server is still running")
	}
	p := s.start(script)
	for !ready.MatchString(p.output()) {
		select {
		case <-p.exited:
			return fmt.Errorf("exited before it was ready: %v\n%s", p.err, p.output())
		case <-time.After(20 * time.Millisecond):
		}
	}
	s.server = p
	s.t.Logf("$ %s%s", script, p.output())
	return nil
}

// interruptServer signals the whole process group, as Ctrl-C does. It ignores the exit status,
// because make reports the signal even if the broker shuts down cleanly.
func (s *session) interruptServer() error {
	p := s.server
	if p == nil {
		return errors.New("no server is running")
	}
	s.server = nil
	if err := p.signal(syscall.SIGINT); err != nil {
		return err
	}
	<-p.exited
	if p.ctx.Err() != nil {
		return fmt.Errorf("the server did not stop\n%s", p.output())
	}
	return nil
}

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

// copyRepository returns a directory with what a clone would hold if the work tree were committed.
func copyRepository(t *testing.T) string {
	list, err := exec.Command("git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard").Output()
	if err != nil {
		t.Fatalf("git ls-files: %v", err)
	}
	dir := t.TempDir()
	for name := range strings.SplitSeq(strings.TrimSuffix(string(list), "\x00"), "\x00") {
		if err := copyFile(t, filepath.Join(root, name), filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
	return dir
}

// kafkaLogDir returns a log directory as a stopped Apache Kafka leaves it. Its topic "orders" has
// one partition, whose segment Apache Kafka wrote.
func kafkaLogDir(t *testing.T) string {
	dir := t.TempDir()
	segment := filepath.Join(root, "internal", "kafka", "record", "testdata", "kafka-4.3.1", "none.log")
	if err := copyFile(t, segment, filepath.Join(dir, "orders-0", "00000000000000000000.log")); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "orders-0", "partition.metadata"), "version: 0\ntopic_id: F-M5UEbbQN2YXSsi6u-URg", 0o644)
	return dir
}

func copyFile(t *testing.T, from, to string) error {
	info, err := os.Stat(from)
	if err != nil {
		return err
	}
	data, err := os.ReadFile(from)
	if err == nil {
		writeFile(t, to, string(data), info.Mode())
	}
	return err
}

func writeFile(t *testing.T, path, text string, mode fs.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}
