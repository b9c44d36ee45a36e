//go:build upgrade && linux

package upgrade

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// releases lists every release, oldest first.
var releases = []release{
	{"0.1.0", "2863373d4c9060c671565e3d77e62cb833426d6f"},
}

type release struct{ version, commit string }

// latestRelease is the only one that may share a cluster with this tree.
func latestRelease() release { return releases[len(releases)-1] }

const repository = "../.."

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
		err = run(repository, "go", "build", "-trimpath", "-tags", "invariants", "-o", current, "./cmd/moldau")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

func run(dir, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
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
	cache, err := os.UserCacheDir()
	must(t, err)
	binary := filepath.Join(cache, "moldau", "releases", r.commit, "moldau")
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	// The rename keeps an interrupted or concurrent build from leaving half a binary.
	partial := fmt.Sprintf("%s.%d", binary, os.Getpid())
	must(t, run(r.source(t), "go", "build", "-trimpath", "-buildvcs=false", "-o", partial, "./cmd/moldau"))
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
			t.Fatalf("release %s has no recorded interface; run test/upgrade/run.sh -run Recorded -record", r.version)
		}
		dir := filepath.Join(r.source(t), "cmd", "moldau")
		probes, err := filepath.Glob(filepath.Join(command, "interface*_test.go"))
		must(t, err)
		must(t, run(dir, "cp", append(probes, ".")...))
		must(t, run(dir, "go", "test", "-trimpath", "-run", "^TestReleasedInterface$", ".", "-record-interface", file))
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
