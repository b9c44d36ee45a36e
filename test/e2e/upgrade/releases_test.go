//go:build upgrade && linux

package upgrade

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// releases lists every release, oldest first.
var releases = []release{
	{version: "0.1.0", commit: "2863373d4c9060c671565e3d77e62cb833426d6f", brokerOnly: true},
	{version: "0.2.0", commit: "7dde91fd8d7cf62dd5a7444d115b4f116e71451d"},
}

type release struct {
	version, commit string
	// brokerOnly says that it has no public Go package, service, transactions, queues or security.
	brokerOnly bool
}

// latestRelease is the only one that is promised to share a cluster with this tree.
func latestRelease() release { return releases[len(releases)-1] }

// sharingReleases are those that tests run in one cluster with this tree: in the long form, all.
func sharingReleases() []release {
	if testing.Short() {
		return []release{latestRelease()}
	}
	return releases
}

const repository = "../../.."

var (
	record = flag.Bool("record", false, "record the interface of every release that has no recording yet")

	// current is the binary of this source tree.
	current string
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "moldau-upgrade-")
	if err == nil {
		defer os.RemoveAll(dir)
		current = filepath.Join(dir, "moldau")
		err = run(repository, "go", "build", "-tags", "invariants", "-ldflags=-s -w", "-o", current, "./cmd/moldau")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

// run gives the go command the flags of make test and .ci/run, so that all share the build cache.
func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath -buildvcs=false")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}

// cacheDir is in the user's cache directory, and keeps what is made from the release.
func (r release) cacheDir(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	return filepath.Join(cache, "moldau", "releases", r.commit)
}

// source extracts the release into a temporary directory.
func (r release) source(t *testing.T) string {
	t.Helper()
	if err := run(repository, "git", "cat-file", "-e", r.commit+"^{commit}"); err != nil {
		t.Fatalf("release %s (commit %s) is not in the git history of this directory; "+
			"use a full clone, or run git fetch --unshallow\n%v", r.version, r.commit, err)
	}
	dir := t.TempDir()
	archive := filepath.Join(dir, "source.tar")
	must(t, run(repository, "git", "archive", "-o", archive, r.commit))
	must(t, run(dir, "tar", "-xf", archive))
	return dir
}

// binary returns the release's binary, which is built once and kept in the user's cache directory.
func (r release) binary(t *testing.T) string {
	t.Helper()
	binary := filepath.Join(r.cacheDir(t), "moldau")
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	// The rename keeps an interrupted or concurrent build from leaving half a binary.
	partial := fmt.Sprintf("%s.%d", binary, os.Getpid())
	must(t, run(r.source(t), "go", "build", "-o", partial, "./cmd/moldau"))
	must(t, os.Rename(partial, binary))
	return binary
}

// TestEveryInterfaceIsRecorded checks that the interface test in cmd/moldau holds every release.
// With -record, it runs that test's probes in the source of a release that it does not hold yet.
func TestEveryInterfaceIsRecorded(t *testing.T) {
	command, err := filepath.Abs(filepath.Join(repository, "cmd", "moldau"))
	must(t, err)
	for _, r := range releases {
		file := filepath.Join(command, "testdata", "interface", "v"+r.version+".txt")
		if _, err := os.Stat(file); !errors.Is(err, os.ErrNotExist) {
			must(t, err)
			continue
		}
		if !*record {
			t.Fatalf("release %s has no recorded interface; run test/e2e/upgrade/run.sh -run Recorded -record", r.version)
		}
		dir := filepath.Join(r.source(t), "cmd", "moldau")
		probes, err := filepath.Glob(filepath.Join(command, "interface*_test.go"))
		must(t, err)
		if r.brokerOnly {
			probes = slices.DeleteFunc(probes, func(p string) bool { return filepath.Base(p) == "interface_streams_test.go" })
		}
		must(t, run(dir, "sh", "-c", "rm -f interface*_test.go"))
		must(t, run(dir, "cp", append(probes, ".")...))
		must(t, run(dir, "go", "test", "-vet=off", "-run", "^TestReleasedInterface$", ".", "-record-interface", file))
	}
}

// TestReleasedGoAPI compares the public packages of each release with this tree's, by apidiff.
func TestReleasedGoAPI(t *testing.T) {
	tree, err := filepath.Abs(repository)
	must(t, err)
	for _, r := range releases {
		if r.brokerOnly {
			continue
		}
		err := run(filepath.Join(tree, "tools"), "go", "tool", "apicheck", "-tags=invariants", r.source(t), tree,
			"./connect/...", "./embedded/...", "./serde/...", "./streams/...")
		if err != nil {
			t.Errorf("programs written against %s would break: %v", r.version, err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
