//go:build linux && manual

package main

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/moldau/moldau/test/harness/wait"
)

const (
	// The servers get the GOMEMLIMIT that they would set in a cgroup of capMiB.
	capMiB   = 512
	password = "Test-Password-1"
)

// A site is a broker with the console, and a schema registry, as processes of the binary $MOLDAU. They
// listen on $PORT and the two ports after it.
type site struct {
	*testing.T
	dir              string
	address, web     string
	api, schemas     string // URLs
	broker, registry *os.Process
	held             []net.Conn
}

func startSite(t *testing.T) *site {
	s := &site{T: t, dir: t.TempDir()}
	port, err := strconv.Atoi(cmp.Or(os.Getenv("PORT"), "19896"))
	s.check(err)
	at := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	s.address, s.web, s.api, s.schemas = at(0), at(1), "http://"+at(1)+"/api/v1", "http://"+at(2)
	t.Cleanup(s.release)
	settings := []string{
		"node.id=1", "process.roles=broker,controller", "listeners=SASL_PLAINTEXT://" + s.address, "log.dirs=" + filepath.Join(s.dir, "data"),
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "bootstrap.admin.user=admin", "bootstrap.admin.password.file=" + s.file("password", password),
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
		"http.listener=" + s.web, "console.enable=true", "schema.registry.url=" + s.schemas,
	}
	s.broker = s.serve(s.command("server", "--config", s.file("server.properties", strings.Join(settings, "\n"))))
	s.registry = s.serve(s.asAdmin("registry serve --login --listen " + at(2)))
	for _, line := range []string{
		"user add nobody", "user add writer", "topic create own other --partitions 1", "acl grant writer --topic own --operation write",
		"queue config q share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=own",
		"put other one", "queue consume q other --exec true --exit",
	} {
		cmd := s.asAdmin(line)
		if strings.HasPrefix(line, "user") {
			cmd.Stdin = strings.NewReader(password + "\n")
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("moldau %s: %v: %s", line, err, out)
		}
	}
	return s
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) file(name, content string) string {
	path := filepath.Join(s.dir, name)
	s.check(os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (s *site) command(args ...string) *exec.Cmd {
	cmd := exec.Command(os.Getenv("MOLDAU"), args...)
	cmd.Env = []string{"HOME=" + s.dir, "PATH=" + os.Getenv("PATH"), fmt.Sprint("GOMEMLIMIT=", capMiB<<20/5*4)}
	return cmd
}

func (s *site) asAdmin(line string) *exec.Cmd {
	return s.command(append(strings.Fields(line), "-b", s.address, "--sasl-user", "admin", "--sasl-password-file", filepath.Join(s.dir, "password"))...)
}

func (s *site) serve(cmd *exec.Cmd) *os.Process {
	log, err := os.CreateTemp(s.dir, "log")
	s.check(err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	s.check(cmd.Start())
	s.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		_ = cmd.Wait()
	})
	wait.UntilState(s, fmt.Sprint(cmd.Args, " to be ready"), func() (bool, any) {
		text, _ := os.ReadFile(log.Name())
		return strings.Contains(string(text), "msg=ready"), string(text)
	})
	return cmd.Process
}

func (s *site) release() {
	for _, conn := range s.held {
		conn.Close()
	}
	s.held = nil
}

func (s *site) peakMiB(p *os.Process) (peak int) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid))
	s.check(err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	if _, err := fmt.Sscan(rest, &peak); err != nil {
		s.Fatalf("process %d has exited", p.Pid)
	}
	return peak >> 10
}

func (s *site) kafka(user string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.address), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))...)
	s.check(err)
	return client
}

// send returns the status and the first MiB of the response, or 0 and the error.
func (s *site) send(user, method, url, body string) (int, string) {
	req, err := http.NewRequestWithContext(s.Context(), method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	req.Close = true
	req.SetBasicAuth(user, password)
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20)) // an export may be aborted
	return resp.StatusCode, string(text)
}

// want sends a request until it gets the response. An administrator must get it at the first attempt.
func (s *site) want(user, method, url, body string, status int, text string) {
	s.Helper()
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		gotStatus, got := s.send(user, method, url, body)
		if gotStatus == status && strings.Contains(got, text) {
			return
		} else if user == "admin" || time.Now().After(deadline) {
			s.Errorf("%s %s as %s: %d %.500s; want %d with %q", method, url, user, gotStatus, got, status, text)
			return
		}
	}
}
