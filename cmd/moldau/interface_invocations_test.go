package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The invocations run in order in one directory. Their exit statuses are held, and the fields and
// types of what those with "-o json" print. A line may end in "< INPUT", or in "~ REGEXP" to be repeated
// until its output matches. $NAME is a variable of the session. Never edit a released line.
const (
	withBroker = `
topic create orders -p 2 -r 1 -o json
topic create users -c cleanup.policy=compact
topic create orders
topic create orders --if-not-exists -o json
topic create later --dry-run
topic create later -c retention.ms=soon
topic ls -o json
topic list --internal -o table
topic describe orders users -a -o json
topic describe missing
put orders -p 0 -k key -H name=value one -o json
put orders -p 0 -k key --null
put orders -p 0 -K : --acks 1 -z gzip < key:value
put orders -p 0 -f %v\n --acks all -z snappy < value
put orders -p 0 -f json -z lz4 < {"key_base64":"/w==","value_base64":"/w==","headers":[{"name":"h","value_base64":"/w=="}]}
put orders -f json -z zstd < {"topic":"t","partition":0,"offset":7,"key":"k","value":null,"headers":[{"name":"h","value":"v"}]}
put orders -p 1 --acks 0 -z none -o none value
put orders -f json < {
put orders --acks 2 value
cat orders -p 0 -e -o json
cat orders -p 0 -n 1 --from start -o text
cat orders -p 0 -n 1 --from 1 -f %t%p%o%k%v
cat orders -p 0 -n 1 --from -1
cat orders -p 0 -n 1 --from @-1h
cat orders -p 0 -e --from end
cat orders --from nowhere
cat missing -e
partition ls -o json
partition list orders --under-replicated --leaderless --not-preferred
partition leader orders -o json
cluster brokers -o json
quorum status -o json
cluster health -o json
topic create greedy -c min.insync.replicas=2
cluster health --timeout 10s -o json
topic rm greedy -o json
topic delete greedy
topic rm greedy --if-exists`

	withoutBroker = `
cluster health
topic ls
debug dump-log --records data/orders-0/00000000000000000000.log -o json
debug dump-log data/orders-0/00000000000000000000.index -o json
debug dump-log data/orders-0/00000000000000000000.timeindex -o json
debug dump-log data/orders-0/00000000000000000006.snapshot -o json
debug dump-log data/orders-0/partition.metadata -o json
debug dump-log 00000000000000000000.txnindex -o json
debug dump-log 00000000000000000000.log
topic adopt adopted -o json
version -o json
secret new --out cluster.secret
secret new --out=cluster.secret
server --config missing.properties
server --override no.such.setting=1
dev --nodes 2
topic create
topic ls -o yaml
topic ls --no-such-flag
no-such-command`
)

// session runs the program in a directory of its own.
type session struct {
	t       *testing.T
	ctx     context.Context
	facts   facts
	dir     string
	address string
	urls    map[string]string // of the HTTP services, by name
	vars    map[string]string // of the invocations
}

func newSession(t *testing.T, f facts) *session {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	s := &session{t: t, ctx: ctx, facts: f, dir: t.TempDir(), urls: map[string]string{}, vars: map[string]string{}}
	s.address = "127.0.0.1:" + s.freePort()
	return s
}

func (s *session) freePort() string {
	port, err := freePort()
	if err != nil {
		s.t.Fatal(err)
	}
	return port
}

func (s *session) await(what string, done func() bool) {
	for !done() {
		select {
		case <-s.ctx.Done():
			s.t.Fatalf("still waiting for: %s", what)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func describeInvocations(t *testing.T, f facts) {
	s := newSession(t, f)
	stop := s.startServer()
	s.describeAPIVersions()
	s.invokeAll(withBroker)
	stop()
	s.write("00000000000000000000.txnindex", string(make([]byte, 33))+"\x01") // one aborted transaction
	s.write("00000000000000000000.log", "not a segment")
	s.write("adopted/events-0/partition.metadata", "version: 0\ntopic_id: q1Sh-9_ISia_zwGINzRvyQ")
	s.write("adopted/events-0/00000000000000000000.log", "")
	s.invokeAll(withoutBroker)
}

func (s *session) write(name, content string) {
	path := filepath.Join(s.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

func (s *session) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, "moldau", args...) // TestMain has put it on the PATH
	cmd.Dir = s.dir
	cmd.Env = []string{"MOLDAU_BROKERS=" + s.address, "MOLDAU_LOG_INDEX_INTERVAL_BYTES=1"}
	if len(s.urls) > 0 {
		cmd.Env = append(cmd.Env, "MOLDAU_REGISTRY_URL="+s.urls["registry"], "MOLDAU_CONNECT_URL="+s.urls["connect"])
	}
	return cmd
}

// startServer starts a node and waits for the log line that scripts wait for.
func (s *session) startServer(flags ...string) (stop func()) {
	s.write("server.properties", "node.id=1\nlog.dirs=data\nlisteners=PLAINTEXT://"+s.address)
	cmd := s.command(append([]string{"server", "-c", "server.properties"}, flags...)...)
	log, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		s.t.Fatal(err)
	}
	var said string
	for lines := bufio.NewScanner(log); !strings.Contains(said, " msg=ready address="+s.address); said += lines.Text() + "\n" {
		if !lines.Scan() {
			s.t.Fatalf("the server did not log msg=ready with its address (%v):\n%s", cmd.Wait(), said)
		}
	}
	go func() { _, _ = io.Copy(io.Discard, log) }()
	return func() {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			s.t.Fatal(err)
		}
		_ = cmd.Wait() // the status is a fact
		s.facts.add("run server, then SIGTERM", fmt.Sprint("exit=", cmd.ProcessState.ExitCode()))
	}
}

func (s *session) describeAPIVersions() {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.address))
	if err != nil {
		s.t.Fatal(err)
	}
	defer client.Close()
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(s.ctx, client)
	if err != nil {
		s.t.Fatal(err)
	}
	addRange := func(subject string, lowest, highest int16) {
		for v := lowest; v <= highest; v++ {
			s.facts.add(subject, fmt.Sprint("v", v))
		}
	}
	for _, api := range resp.ApiKeys {
		addRange(fmt.Sprintf("api %02d", api.ApiKey), api.MinVersion, api.MaxVersion)
	}
	for _, feature := range resp.SupportedFeatures {
		addRange("feature "+feature.Name, feature.MinVersion, feature.MaxVersion)
	}
}

func (s *session) invokeAll(lines string) {
	for line := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
		s.invoke(line)
	}
}

// invoke adds the facts of one line, and returns what it has printed.
func (s *session) invoke(line string) (stdout []byte) {
	invocation, awaited, _ := strings.Cut(line, " ~ ")
	args, input, _ := strings.Cut(invocation, " < ")
	var status int
	s.await(line, func() bool {
		stdout, status = s.run(args, input)
		return regexp.MustCompile(awaited).Match(stdout)
	})
	s.facts.add("run "+line, fmt.Sprint("exit=", status))
	for values := json.NewDecoder(bytes.NewReader(stdout)); strings.HasSuffix(args, "-o json") && values.More(); {
		var value any
		if err := values.Decode(&value); err != nil {
			s.t.Fatalf("moldau %s printed invalid JSON: %v\n%s", line, err, stdout)
		}
		s.facts.add("run "+line, jsonShape("$", value)...)
	}
	return stdout
}

func (s *session) run(args, input string) (stdout []byte, status int) {
	words := strings.Fields(args)
	for i, word := range words {
		words[i] = os.Expand(word, func(name string) string { return s.vars[name] })
	}
	cmd := s.command(words...)
	var stderr bytes.Buffer
	cmd.Stdin, cmd.Stderr = strings.NewReader(input+"\n"), &stderr
	stdout, err := cmd.Output()
	if err != nil {
		s.t.Logf("moldau %s: %v: %s", args, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return stdout, cmd.ProcessState.ExitCode()
}

// jsonShape returns the path and type of a value and of everything in it.
func jsonShape(path string, value any) []string {
	var shape []string
	kind := "null"
	switch value := value.(type) {
	case map[string]any:
		kind = "object"
		for name, field := range value {
			shape = append(shape, jsonShape(path+"."+name, field)...)
		}
	case []any:
		kind = "array"
		for _, element := range value {
			shape = append(shape, jsonShape(path+"[]", element)...)
		}
	case string:
		kind = "string"
	case float64:
		kind = "number"
	case bool:
		kind = "boolean"
	}
	return append(shape, path+"="+kind)
}

var jsonTag = regexp.MustCompile("`json:\"(\\w+)")

// describeJSONTags adds the names of all JSON fields in the source. This covers those that no
// invocation prints, such as the fields of a failed directory in cluster health.
func describeJSONTags(t *testing.T, f facts) {
	eachSourceFile(t, "internal", func(text string) {
		for _, m := range jsonTag.FindAllStringSubmatch(text, -1) {
			f.add("json field " + m[1])
		}
	})
}

// eachSourceFile visits the Go files below a directory of the repository, if it exists, except for tests.
func eachSourceFile(t *testing.T, dir string, visit func(text string)) {
	source := os.DirFS("../..")
	err := fs.WalkDir(source, dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(source, path)
		visit(string(text))
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
}
