//go:build manual && unix

package docs

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// builtRepository returns a copy of the repository with bin/moldau: BROKER_BIN if that is set,
// and otherwise what make builds.
func builtRepository(t *testing.T) string {
	dir := copyRepository(t)
	if binary := os.Getenv("BROKER_BIN"); binary != "" {
		if err := copyFile(t, binary, filepath.Join(dir, "bin", "moldau")); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	build := exec.Command("make", "-C", dir, "build")
	build.Env = readerEnvironment()
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("make build: %v\n%s", err, output)
	}
	return dir
}

// linkTree returns a copy of dir that is made of hard links. A guide may add, replace and remove
// files there, but must not edit the repository's files in place.
func linkTree(t *testing.T, dir string) string {
	linked := t.TempDir()
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && d.Name() == "testdata":
			return fs.SkipDir
		case d.IsDir():
			return os.MkdirAll(filepath.Join(linked, path), 0o755)
		}
		return os.Link(filepath.Join(dir, path), filepath.Join(linked, path))
	})
	if err != nil {
		t.Fatal(err)
	}
	return linked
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
