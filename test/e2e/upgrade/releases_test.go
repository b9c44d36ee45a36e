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

	"github.com/moldau/moldau/internal/control/metadata"
)

// releases lists every release, oldest first.
var releases = []release{
	{version: "0.1.0", commit: "2863373d4c9060c671565e3d77e62cb833426d6f", level: 3, brokerOnly: true},
	{version: "0.2.0", commit: "7dde91fd8d7cf62dd5a7444d115b4f116e71451d", level: 6},
	{version: "0.3.0", commit: "fad54fb183b1007980f599a68236e3b24632568c", level: 7},
}

type release struct {
	version, commit string
	level           int16 // the highest moldau.version that it supports
	// brokerOnly says that it has no public Go package, service, transactions, queues or security.
	brokerOnly bool
}

func releaseOf(version string) release {
	return releases[slices.IndexFunc(releases, func(r release) bool { return r.version == version })]
}

func (r release) atLeast(version string) bool {
	return slices.Index(releases, r) >= slices.Index(releases, releaseOf(version))
}

func (r release) isLatest() bool { return r == releases[len(releases)-1] }

// isPredecessor reports whether a cluster of this tree may go back to r. That is promised of the latest
// release. While that has this tree's level, the newest one with a lower level also counts: no other
// shows that nothing of a level is written before it is finalized.
func (r release) isPredecessor() bool {
	if r.isLatest() {
		return true
	}
	next := releases[slices.Index(releases, r)+1]
	return r.level < metadata.LatestVersion && next.level == metadata.LatestVersion
}

// isTested reports whether this run builds r. A release takes minutes to build, so the short form has only the latest.
func (r release) isTested() bool { return r.isLatest() || *everyRelease || !testing.Short() }

// testedReleases returns the releases of this run for which all conditions hold.
func testedReleases(conditions ...func(release) bool) []release {
	selected := slices.Clone(releases)
	for _, holds := range append(conditions, release.isTested) {
		selected = slices.DeleteFunc(selected, func(r release) bool { return !holds(r) })
	}
	return selected
}

// sharingReleases are those that tests run in one cluster with this tree: in the long form, all.
func sharingReleases() []release {
	if testing.Short() {
		return testedReleases(release.isPredecessor)
	}
	return releases
}

func hasPlatform(r release) bool { return !r.brokerOnly }

// earlierBinary is for a test that is about one earlier release.
func earlierBinary(t *testing.T, version string) string {
	t.Helper()
	r := releaseOf(version)
	if !r.isTested() {
		t.Skipf("the short form builds %s only with -every-release", version)
	}
	return r.binary(t)
}

const repository = "../../.."

// strictLink makes a program of this tree panic at a broken invariant. The linker ignores the
// variable in a release that does not have it.
const strictLink = "-ldflags=-s -w -X=github.com/moldau/moldau/internal/base/invariant.mode=strict"

var (
	record       = flag.Bool("record", false, "record the interface of every release that has no recording yet")
	everyRelease = flag.Bool("every-release", false, "with -short, also test the releases before the latest")

	// current is the binary of this source tree.
	current string
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "moldau-upgrade-")
	if err == nil {
		defer os.RemoveAll(dir)
		current = filepath.Join(dir, "moldau")
		err = run(repository, "go", "build", strictLink, "-o", current, "./cmd/moldau")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

// run keeps the GOFLAGS of the environment, so that a release shares with this tree the compiled
// packages that are the same in both. A release's source is in a new directory each time and has no
// git history, which the two added flags allow for.
func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS="+os.Getenv("GOFLAGS")+" -trimpath -buildvcs=false")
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
	must(t, run(r.source(t), "go", "build", "-ldflags=-s -w", "-o", partial, "./cmd/moldau"))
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
		must(t, run(dir, "go", "test", "-vet=off", "-run", "^TestRealReleasedInterface$", ".", "-record-interface", file))
	}
}

// TestReleasedGoAPI compares the public packages of each release with this tree's, by apidiff.
func TestReleasedGoAPI(t *testing.T) {
	tree, err := filepath.Abs(repository)
	must(t, err)
	apicheck := filepath.Join(t.TempDir(), "apicheck") // go tool would not use GOFLAGS
	must(t, run(filepath.Join(tree, "tools"), "go", "build", "-o", apicheck, "./apicheck"))
	for _, r := range testedReleases(hasPlatform) {
		err := run(tree, apicheck, r.source(t), tree, "./connect/...", "./embedded/...", "./serde/...", "./streams/...")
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
