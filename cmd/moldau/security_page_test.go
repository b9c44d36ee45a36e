//go:build unix

package main

import (
	"context"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/security/certs"
)

// hardened is the cluster of docs/operate/security.md, moved to loopback and a temporary directory.
type hardened struct {
	t     *testing.T
	dir   string
	moves *strings.Replacer
}

var hardenedHosts = []string{"one.example.org", "two.example.org", "three.example.org"}

func (h *hardened) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func newHardened(t *testing.T) *hardened {
	h := &hardened{t: t, dir: t.TempDir()}
	moves := []string{"/etc/moldau", h.dir, "/var/lib", h.dir}
	for _, host := range hardenedHosts {
		for _, port := range []string{":9092", ":9093"} {
			free, err := freePort()
			h.check(err)
			moves = append(moves, host+port, "127.0.0.1:"+free)
		}
	}
	h.moves = strings.NewReplacer(moves...)
	ca, err := certs.NewAuthority("test")
	h.check(err)
	node, err := ca.Issue(certs.Request{Subject: pkix.Name{CommonName: "node"}, Hosts: []string{"127.0.0.1"}})
	h.check(err)
	for name, content := range map[string][]byte{
		"node.crt": node.Certificate, "node.key": node.Key, "ca.crt": ca.Pair().Certificate,
		"cluster.secret": []byte(peer.NewSecret().Text()), "admin.password": []byte("hardened-password\n"),
	} {
		h.check(os.WriteFile(filepath.Join(h.dir, name), content, 0o600))
	}
	return h
}

// block returns the first block in a language of the page's section about this cluster.
func (h *hardened) block(language string) string {
	page, err := os.ReadFile("../../docs/operate/security.md")
	h.check(err)
	return string(regexp.MustCompile("(?s)## A hardened cluster.*?```" + language + "\n(.*?)```").FindSubmatch(page)[1])
}

func (h *hardened) start(id int) {
	text := strings.NewReplacer("node.id=1", fmt.Sprint("node.id=", id), "://"+hardenedHosts[0], "://"+hardenedHosts[id-1],
		"/var/lib/moldau", fmt.Sprint("/var/lib/node", id)).Replace(h.block("properties"))
	file := filepath.Join(h.dir, fmt.Sprint(id, ".properties"))
	h.check(os.WriteFile(file, []byte(h.moves.Replace(text)), 0o600))
	server := exec.CommandContext(h.t.Context(), "moldau", "server", "--config", file)
	server.Env, server.Stderr = []string{}, h.t.Output()
	h.check(server.Start())
	h.t.Cleanup(func() { _ = server.Wait() }) // killed with the test's context
}

func (h *hardened) shell(script string) (string, error) {
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Minute)
	defer cancel()
	sh := exec.CommandContext(ctx, "sh", "-ec", h.moves.Replace(script))
	sh.Dir, sh.Env, sh.WaitDelay = h.dir, []string{"PATH=" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + h.dir}, time.Second
	out, err := sh.CombinedOutput()
	return string(out), err
}

// await runs a script until its output matches all patterns, and returns that output.
func (h *hardened) await(script string, patterns ...string) string {
	h.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		out, err := h.shell(script)
		missing := ""
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(out) {
				missing = pattern
			}
		}
		if missing == "" {
			return out
		} else if time.Now().After(deadline) {
			h.t.Fatalf("%s: %v, and no %s in:\n%s", script, err, missing, out)
		}
	}
}

func TestRealHardenedClusterOfTheManual(t *testing.T) {
	t.Parallel()
	h := newHardened(t)
	for id := 1; id <= 3; id++ {
		h.start(id)
	}
	as := func(user, password string) string {
		return fmt.Sprintf(" -b one.example.org:9092 --tls-ca ca.crt --sasl-user %s --sasl-password-file %s.password", user, password)
	}
	h.await("moldau cat __audit -e"+as("admin", "admin"), `"node:1"`, `"node:2"`, `"node:3"`)
	h.await("moldau cluster health"+as("admin", "admin")+" && echo passed", "passed")
	if out, err := h.shell(h.block("sh")); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	h.await("moldau put orders tea"+as("shop", "shop")+" && echo passed", "passed")
	h.await("moldau topic rm orders"+as("shop", "shop"), "(?i)authoriz")
	h.await("moldau topic ls"+as("mallory", "shop")+" || echo rejected", "rejected")
	h.await("moldau doctor --context prod; moldau cat orders -e --context prod", "tea")

	const admin = `"outcome":"succeeded","principal":"User:admin","address":"127.0.0.1","listener":"CLIENTS",.*`
	trail := h.await("moldau cat __audit -e --context prod",
		admin+`"resource":"topic:orders"`,
		admin+`"resource":"user:shop","detail":"SCRAM-SHA-512 password set"`,
		admin+`"resource":"acl:User:shop","detail":"ALLOW User:shop from \* to WRITE TOPIC`,
		admin+`"resource":"quota:ip=.*connection_creation_rate=100"`,
		`"type":"authorization","outcome":"denied","principal":"User:shop".*"resource":"topic:orders"`,
		`"type":"change","outcome":"denied","principal":"User:shop".*"api":"DeleteTopics"`,
		`"type":"authentication","outcome":"failed","principal":"(User:)?mallory"`)
	generated, err := os.ReadFile(filepath.Join(h.dir, "shop.password"))
	h.check(err)
	if strings.Contains(trail, "hardened-password") || strings.Contains(trail, strings.TrimSpace(string(generated))) {
		t.Errorf("the audit topic has a password:\n%s", trail)
	}
}
