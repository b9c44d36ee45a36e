package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Each kind of lock is taken as its owner takes it. Both conflict with Lock within one process too.
func TestLockExcludesOtherBrokers(t *testing.T) {
	for owner, lock := range map[string]func(f *os.File) error{
		"Apache Kafka": func(f *os.File) error {
			return unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
		},
		"Moldau 0.1.0": func(f *os.File) error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) },
	} {
		t.Run(owner, func(t *testing.T) {
			name := filepath.Join(t.TempDir(), ".lock")
			theirs, err := os.Create(name)
			must(t, err)
			must(t, lock(theirs))
			_, err = OS.Lock(name)
			wantErr(t, err, ErrLocked)
			must(t, theirs.Close())

			ours, err := OS.Lock(name)
			must(t, err)
			_, err = OS.Lock(name) // opens and closes the file, which must not release ours
			wantErr(t, err, ErrLocked)
			theirs, err = os.Create(name)
			must(t, err)
			defer theirs.Close()
			wantErr(t, lock(theirs), unix.EAGAIN)
			must(t, ours.Close())
			must(t, lock(theirs))
		})
	}
}

func TestSyncfsIsTrustedFromLinux517(t *testing.T) {
	for release, want := range map[string]bool{
		"4.18.0-553.el8": false, "5.8.0": false, "5.15.0-91-generic": false, "5.16.20": false, "unknown": false,
		"5.17.0": true, "6.1.0-18-amd64": true,
	} {
		if got := syncfsReportsErrors(release); got != want {
			t.Errorf("%s: %v, want %v", release, got, want)
		}
	}
}

// procfs reports a size of 0, like ramfs, and needs no mount.
func TestSizeOfZeroIsUnknown(t *testing.T) {
	if free, total, err := OS.Usage("/proc"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("%d of %d bytes free, error %v", free, total, err)
	}
}
