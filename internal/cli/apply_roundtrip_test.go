package cli

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

var sections = []string{"topics", "configs", "acls", "quotas", "users", "queues", "schemas", "links", "tables", "connectors"}

// exported is the file of an export, with the facts of the cluster that it was made from.
type exported struct {
	path, text string
	facts      []string
}

// exportOriginal stops the original, but leaves the source of its link running for the copies.
func exportOriginal(t *testing.T) exported {
	original := newOriginal(t)
	out := original.run(0, "export").has("/${topic}?token=${apply:env:", "bearer.token: ${env:ONE}").lacks("name: east.clicks", "table-east", "name: _schemas", "name: moldau-dev-connect")
	for _, section := range sections {
		out.has("\n" + section + ":\n  - ")
	}
	checkSchema(t, out.stdout)
	e := exported{path: original.write("export.yaml", out.stdout), text: out.stdout, facts: original.facts()}
	original.run(0, "diff", "-f", e.path)
	original.close()
	return e
}

func TestExportAppliesToAnEmptyCluster(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := exportOriginal(t)
		virtual.Step(t, "at once", func(t *testing.T) {
			s := newSite(t).startWorker()
			defer s.close()
			s.run(differs, "diff", "-f", e.path)
			e.complete(s)
		})
		e.testCuts(t)
	})
}

func checkSchema(t *testing.T, text string) {
	published, err := jsonschema.NewCompiler().Compile("../../docs/reference/apply.schema.json")
	testclient.Must(t, err)
	var tree any
	testclient.Must(t, yaml.Unmarshal([]byte(text), &tree))
	if err := published.Validate(tree); err != nil {
		t.Errorf("the export does not match the published schema: %v", err)
	}
}

// complete applies the export, after which the cluster must equal the original.
func (e exported) complete(s *site) {
	s.t.Helper()
	s.run(0, "apply", "-f", e.path)
	diff := []string{"diff", "-f", e.path, "--prune"}
	for _, section := range sections {
		diff = append(diff, "--scope", section)
	}
	s.run(0, diff...)
	s.awaitFacts(e.facts)
	if again := s.run(0, "export").stdout; again != e.text {
		s.t.Errorf("the export of the copy is\n%s\nand that of the original\n%s", again, e.text)
	}
}

// testCuts gives a new cluster an apply that ends after n requests, for every n. The short form takes every 13th.
func (e exported) testCuts(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 13
	}
	n := 0
	for midway := true; midway && !t.Failed(); {
		n += stride
		midway = false
		virtual.Step(t, fmt.Sprint("cut after ", n), func(t *testing.T) {
			s := newSite(t).startWorker()
			defer s.close()
			midway = s.applyUpTo(n, e.path)
			e.complete(s)
		})
	}
	if n < 2*len(sections) {
		t.Errorf("the apply was done after %d requests", n)
	}
}

// A fuse ends a command once it has sent a number of requests after its plan. Before that it only reads.
type fuse struct {
	lit    atomic.Bool
	left   atomic.Int64
	cancel context.CancelFunc
}

// Write takes the command's standard output.
func (f *fuse) Write(plan []byte) (int, error) {
	f.lit.Store(true)
	return len(plan), nil
}

func (f *fuse) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := sockets.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return fusedConn{Conn: conn, fuse: f}, nil
}

type fusedConn struct {
	net.Conn
	fuse *fuse
}

func (c fusedConn) Write(request []byte) (int, error) {
	if c.fuse.lit.Load() && c.fuse.left.Add(-1) < 0 {
		c.fuse.cancel()
		return 0, net.ErrClosed
	}
	return c.Conn.Write(request)
}

// applyUpTo reports whether changes were left.
func (s *site) applyUpTo(requests int, file string) bool {
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	f := &fuse{cancel: cancel}
	f.left.Store(int64(requests))
	var messages strings.Builder
	program := Program{Stdin: strings.NewReader(""), Stdout: f, Stderr: &messages, Environ: s.environ(), Dial: f.dial}
	if program.Main(ctx, s.args("apply", "-f", file)) != 0 && ctx.Err() == nil {
		s.t.Fatalf("apply has failed by itself: %s", &messages)
	}
	program.Dial = nil
	return program.Main(s.t.Context(), s.args("diff", "-f", file)) != 0
}

// One process after another is killed, each when a server has made a change and not yet said so.
func TestRealApplyGoesOnAfterAKill(t *testing.T) {
	t.Parallel()
	e := exportOriginal(t)
	s := newSite(t).startWorker()
	for _, fatal := range []string{"PUT /mode/person", "POST /subjects/orders-value/versions", "POST /tables"} {
		ctx, kill := context.WithCancel(t.Context()) // by SIGKILL
		ended := make(chan struct{})
		onResponse := func(resp *http.Response) error {
			if resp.Request.Method+" "+resp.Request.URL.Path == fatal {
				kill()
				<-ended
			}
			return nil
		}
		cmd := exec.CommandContext(ctx, "moldau", s.args("apply", "-f", e.path,
			"--registry", proxy(t, s.registry, onResponse), "--connect-url", proxy(t, s.connect, onResponse))...)
		cmd.Env = s.environ()
		out, err := cmd.CombinedOutput()
		close(ended)
		if ctx.Err() == nil || err == nil {
			t.Errorf("apply was not killed at %s: %v\n%s", fatal, err, out)
		}
		kill()
		s.run(differs, "diff", "-f", e.path)
	}
	e.complete(s)
}

// proxy returns the URL of a server that passes requests on, and lets onResponse see or change the responses.
func proxy(t *testing.T, to string, onResponse func(*http.Response) error) string {
	target, err := url.Parse(to)
	testclient.Must(t, err)
	handler := httputil.NewSingleHostReverseProxy(target)
	handler.ModifyResponse = onResponse
	return virtual.Server(t, handler).URL
}

func TestExportSaysWhatItLacks(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		s.run(0, "export").has("connectors is left out", "tables is left out", "--connect-url")
		s.run(failed, "export", "--scope", "connectors").has("--connect-url")
		s.run(failed, "export", "--connect-url", receiver(t)).lacks("version: 1")
		s.run(failed, "export", "--registry", receiver(t)).lacks("version: 1")

		other := newSite(t).startWorker()
		other.apply(`schemas: [{subject: a, versions: [{schema: '"int"'}]}]`)
		other.as("reader").run(incomplete, "export", "--scope", "schemas").has("hides some subjects")
		s.run(failed, "export", "--connect-url", other.connect).has("another cluster")
		s.refuses("schemas: []", "--registry", other.registry, "--prune", "--scope", "schemas").has("another cluster")
	})
}
