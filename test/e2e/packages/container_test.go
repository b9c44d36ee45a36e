//go:build manual && linux

package packages

import (
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/test/harness/wait"
)

const repository = "../../.."

var (
	built   = flag.String("built", "", "directory with the contents of a release archive, which stands in for the Dockerfile's build stage")
	busybox = flag.String("busybox", "", "a static BusyBox")
)

// patience only ends a wait that would never succeed.
const patience = 2 * time.Minute

// A container is a root file system and, while it runs, a process in it.
type container struct {
	t       *testing.T
	name    string
	ip      string
	root    string
	user    syscall.Credential
	command []string
	env     []string

	process *exec.Cmd
	exited  chan struct{}
}

// newContainer returns a container of the image, with the Dockerfile's user and command.
func newContainer(t *testing.T, name, ip string) *container {
	if *built == "" || *busybox == "" {
		t.Fatal("these tests need a private network namespace and a release archive; run make suite NAME=packages")
	}
	c := &container{t: t, name: name, ip: ip, root: filepath.Join(t.TempDir(), "root")}
	c.env = []string{"PATH=/usr/local/bin:/bin"}
	c.installBase()
	dockerfile := read(t, repository+"/deploy/docker/Dockerfile")
	lastStage := strings.ReplaceAll(dockerfile[strings.LastIndex(dockerfile, "\nFROM "):], "\\\n", "")
	for line := range strings.Lines(lastStage) {
		c.apply(strings.TrimSpace(line))
	}
	t.Cleanup(func() {
		c.kill()
		if t.Failed() {
			t.Logf("log of %s:\n%s", c.name, c.log())
		}
	})
	return c
}

func (c *container) installBase() {
	c.write("/bin/busybox", read(c.t, *busybox), 0o755)
	for applet := range strings.FieldsSeq(output(c.t, *busybox, "--list")) {
		if applet != "busybox" {
			must(c.t, os.Symlink("busybox", filepath.Join(c.root, "bin", applet)))
		}
	}
	c.write("/etc/passwd", "root:x:0:0::/:/bin/sh\n", 0o644)
	c.write("/etc/group", "root:x:0:\n", 0o644)
	c.write("/dev/null", "", 0o666)
	must(c.t, os.Mkdir(c.root+"/tmp", 0))
	must(c.t, os.Chmod(c.root+"/tmp", 0o777|fs.ModeSticky))
}

// apply carries out one line of a Dockerfile.
func (c *container) apply(line string) {
	switch instruction, rest, _ := strings.Cut(line, " "); instruction {
	case "COPY":
		words := strings.Fields(rest)
		source := filepath.Join(repository, words[0])
		if words[0] == "--from=build" {
			source = filepath.Join(*built, strings.TrimPrefix(words[1], "/out/"))
		}
		info, err := os.Stat(source)
		must(c.t, err)
		c.write(words[len(words)-1], read(c.t, source), info.Mode())
	case "RUN":
		c.mustExec("sh", "-c", rest)
	case "USER":
		_, err := fmt.Sscanf(rest, "%d:%d", &c.user.Uid, &c.user.Gid)
		must(c.t, err)
	case "CMD":
		must(c.t, json.Unmarshal([]byte(rest), &c.command))
	case "", "#", "FROM", "VOLUME", "EXPOSE":
	default:
		c.t.Fatalf("this test does not implement the Dockerfile's line %q", line)
	}
}

// write creates a file that belongs to root and to the container's group.
func (c *container) write(path, content string, mode fs.FileMode) {
	path = filepath.Join(c.root, path)
	must(c.t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(c.t, os.WriteFile(path, []byte(content), mode))
	must(c.t, os.Chown(path, 0, int(c.user.Gid)))
	must(c.t, os.Chmod(path, mode))
}

// setHosts gives the container its name service. As in a real one, localhost is the container itself.
func (c *container) setHosts(hosts map[string]string) {
	text := c.ip + " localhost\n"
	for name, ip := range hosts {
		text += ip + " " + name + "\n"
	}
	c.write("/etc/hosts", text, 0o644)
}

var wildcard = regexp.MustCompile(`(^|//)(0\.0\.0\.0)?:`)

// narrow overrides a setting with its value on the container's own address, if it has a value.
func (c *container) narrow(variable, listeners string) {
	if listeners != "" {
		c.env = append(c.env, variable+"="+wildcard.ReplaceAllString(listeners, "${1}"+c.ip+":"))
	}
}

func (c *container) cmd(args ...string) *exec.Cmd {
	return &exec.Cmd{
		Path: "/bin/env", Args: slices.Concat([]string{"env"}, args), Env: c.env, Dir: "/",
		SysProcAttr: &syscall.SysProcAttr{Chroot: c.root, Credential: &c.user},
	}
}

func (c *container) exec(args ...string) (string, error) {
	out, err := c.cmd(args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %q: %w\n%s", c.name, args, err, out)
	}
	return string(out), err
}

func (c *container) mustExec(args ...string) string {
	c.t.Helper()
	out, err := c.exec(args...)
	must(c.t, err)
	return out
}

// await repeats a command until it succeeds.
func (c *container) await(args ...string) {
	c.t.Helper()
	wait.NoError(c.t, func() error {
		select {
		case <-c.exited:
			c.t.Fatalf("%s has exited: %v", c.name, c.process.ProcessState)
		default:
		}
		_, err := c.exec(args...)
		return err
	})
}

func (c *container) start() {
	log, err := os.Create(c.root + ".log")
	must(c.t, err)
	defer log.Close()
	process, exited := c.cmd(c.command...), make(chan struct{})
	process.Stdout, process.Stderr = log, log
	must(c.t, process.Start())
	c.process, c.exited = process, exited
	go func() {
		_ = process.Wait() // the result is in ProcessState
		close(exited)
	}()
}

// stop sends SIGTERM as an engine does, and expects a clean exit.
func (c *container) stop() {
	c.t.Helper()
	must(c.t, c.process.Process.Signal(syscall.SIGTERM))
	if status := c.wait(); status != 0 {
		c.t.Fatalf("%s exited with status %d after SIGTERM", c.name, status)
	}
}

func (c *container) wait() (status int) {
	c.t.Helper()
	select {
	case <-c.exited:
	case <-time.After(patience):
		c.t.Fatalf("%s did not exit", c.name)
	}
	return c.process.ProcessState.ExitCode()
}

func (c *container) kill() {
	if c.process != nil {
		_ = c.process.Process.Kill() // it may have exited
		<-c.exited
	}
}

func (c *container) log() string {
	text, _ := os.ReadFile(c.root + ".log") // there is none before the first start
	return string(text)
}

func output(t *testing.T, name string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s%s", name, args, err, out, &stderr)
	}
	return string(out)
}

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
