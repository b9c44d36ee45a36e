package disk

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func openDir(t *testing.T, dir string, cfg Config) *DB {
	t.Helper()
	d, err := Open(dir, cfg)
	check(t, err)
	t.Cleanup(func() { d.Close() })
	return d
}

// filled returns a closed state directory with one table of many blocks, and its instance ID.
func filled(t *testing.T) (dir, instance string) {
	dir = t.TempDir()
	d := openDir(t, dir, quiet)
	for i := range 2000 {
		check(t, d.Backend("s", 0).Apply(pair(fmt.Sprint(i), fmt.Sprint(i*i*i)), []byte("end")))
	}
	check(t, d.Close())
	return dir, d.InstanceID()
}

// eachFile calls change on the files of ours that match pattern.
func eachFile(t *testing.T, dir, pattern string, change func(path string) error) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, subdirectory, pattern))
	if len(paths) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, path := range paths {
		check(t, change(path))
	}
}

func rewrite(change func([]byte) []byte) func(path string) error {
	return func(path string) error {
		data, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path, change(data), 0o600))
	}
}

func TestDamageAtOpenStartsEmpty(t *testing.T) {
	damages := map[string]func(string) error{
		"missing":   os.Remove,
		"empty":     rewrite(func([]byte) []byte { return nil }),
		"truncated": rewrite(func(b []byte) []byte { return b[:len(b)/2] }),
		"garbage":   rewrite(func(b []byte) []byte { return bytes.Repeat([]byte("junk"), len(b))[:len(b)] }),
	}
	for _, pattern := range []string{"db/MANIFEST-*", "db/*.sst", "db/marker.manifest.*", "db/marker.format-version.*", markerFile} {
		for name, damage := range damages {
			if strings.HasPrefix(pattern, "db/marker") && name != "missing" {
				continue // Their content is in their names.
			}
			t.Run(pattern+" "+name, func(t *testing.T) {
				dir, instance := filled(t)
				usersFile := filepath.Join(dir, "000001.sst")
				check(t, os.WriteFile(usersFile, nil, 0o600))
				eachFile(t, dir, pattern, damage)
				var log bytes.Buffer
				d := openDir(t, dir, Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
				if partitions, err := d.Partitions(); err != nil || len(partitions) > 0 {
					t.Errorf("partitions %v, %v", partitions, err)
				}
				check(t, errors.Join(d.Backend("s", 0).Apply(pair("k", "v"), nil), d.Close()))
				// Pebble takes a MANIFEST that is cut short for one of an earlier, here empty, state.
				if !strings.Contains(log.String(), "local state is damaged") && (pattern != "db/MANIFEST-*" || name != "truncated") {
					t.Errorf("no warning: %s", &log)
				}
				if pattern != markerFile && d.InstanceID() != instance {
					t.Errorf("the instance ID changed from %s to %s", instance, d.InstanceID())
				}
				_, err := os.Stat(usersFile)
				check(t, err)
			})
		}
	}
}

func TestDamageFoundByARead(t *testing.T) {
	for name, read := range map[string]func(*DB) error{
		"Scan": func(d *DB) error { return d.Backend("s", 0).Scan(nil, nil, func(_, _ []byte) bool { return true }) },
		"Get": func(d *DB) (err error) {
			for i := 0; i < 2000 && err == nil; i++ {
				_, err = d.Backend("s", 0).Get(fmt.Append(nil, i))
			}
			return err
		},
	} {
		dir, instance := filled(t)
		eachFile(t, dir, "db/*.sst", rewrite(func(b []byte) []byte { b[len(b)/2] ^= 1; return b }))
		d := openDir(t, dir, quiet)
		if err := read(d); !errors.Is(err, ErrDamaged) {
			t.Fatalf("%s returned %v", name, err)
		}
		if err := d.Backend("other", 0).Apply(nil, nil); !errors.Is(err, ErrDamaged) {
			t.Errorf("Apply returned %v", err)
		}
		check(t, d.Wipe())
		check(t, errors.Join(read(d), d.Close()))
		if got := openDir(t, dir, quiet).InstanceID(); got != instance {
			t.Errorf("the instance ID changed from %s to %s", instance, got)
		}
	}
}

func TestDirectoryDeletedWhileOpen(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows does not delete open files")
	}
	dir, instance := filled(t)
	d := openDir(t, dir, quiet)
	check(t, d.Backend("s", 0).Apply(pair("k", "v"), nil))
	check(t, os.RemoveAll(dir))
	if err := d.current().flush(); !errors.Is(err, ErrDamaged) {
		t.Fatalf("the flush returned %v", err)
	}
	check(t, d.Wipe())
	if _, err := Open(dir, quiet); !errors.Is(err, errLocked) {
		t.Errorf("a second Open returned %v", err)
	}
	check(t, errors.Join(d.Backend("s", 0).Apply(pair("k", "new"), nil), d.Close()))
	d = openDir(t, dir, quiet)
	if value, err := d.Backend("s", 0).Get([]byte("k")); string(value) != "new" || d.InstanceID() != instance {
		t.Errorf("got %q, %v, as instance %s", value, err, d.InstanceID())
	}
}

func TestNewerFormatIsRefusedAndKept(t *testing.T) {
	dir, _ := filled(t)
	var original []byte
	eachFile(t, dir, markerFile, rewrite(func(b []byte) []byte { original = b; return []byte(`{"instance":7,"version":2}`) }))
	if _, err := Open(dir, quiet); err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "has format 2") {
		t.Fatalf("Open returned %v", err)
	}
	eachFile(t, dir, markerFile, rewrite(func([]byte) []byte { return original }))
	if checkpoint, err := openDir(t, dir, quiet).Backend("s", 0).Checkpoint(); string(checkpoint) != "end" {
		t.Errorf("checkpoint %q, %v", checkpoint, err)
	}
}

func TestStateDirIsAFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, []byte("mine"), 0o600))
	_, err := Open(path, quiet)
	if data, _ := os.ReadFile(path); err == nil || !strings.Contains(err.Error(), "another StateDir") || string(data) != "mine" {
		t.Errorf("Open returned %v, and left %q", err, data)
	}
}

func TestDirectoryInUseIsRefused(t *testing.T) {
	const childEnv = "DISK_TEST_OPEN"
	if dir := os.Getenv(childEnv); dir != "" {
		_, err := Open(dir, quiet)
		fmt.Println(err)
		return
	}
	dir, _ := filled(t)
	d := openDir(t, dir, quiet)
	// With this damage, an Open that got past the lock would remove the tables.
	eachFile(t, dir, markerFile, os.Remove)
	paths := []string{dir}
	if link := filepath.Join(t.TempDir(), "link"); os.Symlink(dir, link) == nil {
		paths = append(paths, link)
	}
	for _, path := range paths {
		if _, err := Open(path, quiet); !errors.Is(err, errLocked) {
			t.Errorf("Open(%s) returned %v", path, err)
		}
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), childEnv+"="+dir)
	if out, err := child.CombinedOutput(); !strings.Contains(string(out), errLocked.Error()) {
		t.Errorf("another process: %v: %s", err, out)
	}
	eachFile(t, dir, "db/*.sst", func(string) error { return nil })
	check(t, d.Close())
	openDir(t, dir, quiet)
}
