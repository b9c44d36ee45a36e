package file

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
)

// settleTime is how long a rotated file must be unchanged before it is left, because its writers
// do not all move to the new file at once.
const settleTime = time.Second

// rotation finds the generations of a file: the one at path, and older ones in its directory.
type rotation struct {
	c    *connect.Connector
	path string
}

// locate returns the cursor at which to resume after m, or nil if there is no file to read yet.
func (r rotation) locate(m mark) (at *cursor, err error) {
	current, err := openRegular(r.c, r.path)
	if err != nil {
		return nil, err
	}
	defer func() {
		if at == nil || at.handle != current {
			current.release()
		}
	}()
	if m.identified {
		at, err = r.find(current, m)
	} else if current != nil {
		at, err = r.startOfLine(current, m.position)
	}
	if at != nil || err != nil || current == nil {
		return at, err
	}
	r.c.Logger.Error("the file was truncated or replaced, and the old one is not beside it; reading the new one from its start. "+
		"Any lines that the old one had after the position are not delivered", "file", r.path, "position", m.position)
	return &cursor{handle: current}, nil
}

// find looks for the file that has m's contents. Files can start alike, so one that also has m's
// inode takes precedence. After that come the current file, which may be nil, and rotated copies.
func (r rotation) find(current *handle, m mark) (*cursor, error) {
	var inCurrent *cursor
	if current != nil {
		var err error
		if inCurrent, err = seekMark(current, m); err != nil || inCurrent != nil && inode(current.info) == m.inode {
			return inCurrent, err
		}
	}
	siblings := r.siblings()
	slices.Reverse(siblings)
	for _, info := range siblings {
		if m.inode != 0 && inode(info) == m.inode {
			if at, err := r.seekSibling(info, m); at != nil || err != nil {
				return at, err
			}
		}
	}
	if inCurrent != nil {
		return inCurrent, nil
	}
	for _, info := range siblings {
		if r.isRotatedName(info.Name()) {
			if at, err := r.seekSibling(info, m); at != nil || err != nil {
				return at, err
			}
		}
	}
	return nil, nil
}

// seekSibling passes over a file that cannot be opened, since it may belong to someone else.
func (r rotation) seekSibling(info fs.FileInfo, m mark) (*cursor, error) {
	h, _ := openRegular(r.c, r.beside(info))
	if h == nil {
		return nil, nil
	}
	at, err := seekMark(h, m)
	if at == nil {
		h.release()
	}
	return at, err
}

// startOfLine returns a cursor at the start of the line that has a position, or nil if the file is
// shorter. Kafka's connector counts characters, so in a text that is not ASCII its positions fall
// short, often inside a line.
func (r rotation) startOfLine(h *handle, position int64) (*cursor, error) {
	for start := position; ; {
		at, err := seek(h, start)
		if at == nil {
			return nil, err
		}
		back := len(at.tail) - 1 - bytes.LastIndexAny(at.tail, "\r\n")
		if back == 0 && bytes.HasSuffix(at.tail, []byte("\r")) {
			var next [1]byte
			if n, _ := h.ReadAt(next[:], start); n == 1 && next[0] == '\n' {
				back = 1
			}
		}
		if start -= int64(back); back > 0 {
			continue
		}
		if start != position {
			r.c.Logger.Warn("the stored position is inside a line; reading from the start of that line", "file", r.path, "position", position)
		}
		return at, nil
	}
}

// successor returns where to go on after the file of at, or nil if that may still grow. That is
// the start of a newer file, or the same position in a file that has replaced at's with a copy.
func (r rotation) successor(at *cursor) (next *cursor, err error) {
	current, err := openRegular(r.c, r.path)
	if current == nil {
		return nil, err
	}
	defer func() {
		if next == nil || next.handle != current {
			current.release()
		}
	}()
	old, err := at.Stat()
	if err != nil || os.SameFile(old, current.info) || time.Since(old.ModTime()).Abs() < settleTime {
		return nil, err
	}
	siblings := r.siblings()
	if i := slices.IndexFunc(siblings, func(info fs.FileInfo) bool { return os.SameFile(old, info) }); i >= 0 {
		if h, err := r.nextGeneration(siblings[i].Name(), siblings[i+1:], current); err != nil {
			return nil, err
		} else if h != nil {
			return &cursor{handle: h}, nil
		}
	} else if next, err = seekMark(current, at.mark()); next != nil || err != nil {
		return next, err
	}
	if current.info.Size() == 0 {
		return nil, nil // the writer may not have moved yet
	}
	r.reportSkipped(siblings, old, current.info)
	return &cursor{handle: current}, nil
}

// reportSkipped warns of files that may be generations between old and current, but are compressed
// or cannot be told from unrelated ones.
func (r rotation) reportSkipped(siblings []fs.FileInfo, old, current fs.FileInfo) {
	for _, info := range siblings {
		name := info.Name()
		rotated := r.isRotatedName(name) || r.isRotatedName(strings.TrimSuffix(name, filepath.Ext(name)))
		if rotated && info.Size() > 0 && info.ModTime().After(old.ModTime()) && !os.SameFile(info, old) && !os.SameFile(info, current) {
			r.c.Logger.Error("not reading a file that may have been rotated after the one just read; if it was, its lines are not delivered",
				"file", r.path, "skipped", name)
		}
	}
}

// nextGeneration opens the first of the newer files that was rotated as the named one was, which
// exists if the file was rotated again before the source came to its end.
func (r rotation) nextGeneration(name string, newer []fs.FileInfo, current *handle) (*handle, error) {
	for _, info := range newer {
		if !r.isRotatedName(name) || shape(info.Name()) != shape(name) || !r.isRotatedName(info.Name()) ||
			info.Size() == 0 || os.SameFile(info, current.info) {
			continue
		}
		h, err := openRegular(r.c, r.beside(info))
		if err == nil && (h == nil || !os.SameFile(info, h.info)) {
			h.release()
			err = connect.Retriable(&fs.PathError{Op: "follow", Path: r.beside(info), Err: errRotating})
		}
		if err != nil {
			return nil, err
		}
		return h, nil
	}
	return nil, nil
}

var errRotating = errors.New("the file is being rotated")

// siblings returns the other regular files of the directory, oldest first.
func (r rotation) siblings() []fs.FileInfo {
	var infos []fs.FileInfo
	dir, err := open(r.c, filepath.Dir(r.path), os.O_RDONLY)
	if err == nil {
		infos, err = dir.Readdir(-1)
		dir.release()
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.c.Logger.Error("cannot look for rotated files, so their lines may be missed", "file", r.path, "err", err)
	}
	infos = slices.DeleteFunc(infos, func(info fs.FileInfo) bool { return !info.Mode().IsRegular() || info.Name() == filepath.Base(r.path) })
	slices.SortFunc(infos, func(a, b fs.FileInfo) int {
		return cmp.Or(a.ModTime().Compare(b.ModTime()), cmp.Compare(r.generation(b.Name()), r.generation(a.Name())), cmp.Compare(a.Name(), b.Name()))
	})
	return infos
}

// generation returns the 2 of app.log.2, which is older than app.log.1, and 0 for other names.
func (r rotation) generation(name string) uint64 {
	n, err := strconv.ParseUint(strings.TrimPrefix(name, filepath.Base(r.path)+"."), 10, 16)
	if err != nil {
		return 0
	}
	return n
}

func (r rotation) beside(info fs.FileInfo) string {
	return filepath.Join(filepath.Dir(r.path), info.Name())
}

var (
	rotationSuffix = regexp.MustCompile(`^[._-][0-9][0-9._:TZ-]*$`)
	digits         = regexp.MustCompile(`[0-9]+`)
)

// isRotatedName reports whether a name is the file's with a number or date, before or after the
// extension. That excludes compressed files, and copies such as a sink's output.
func (r rotation) isRotatedName(name string) bool {
	base, ext := filepath.Base(r.path), filepath.Ext(r.path)
	if suffix, ok := strings.CutPrefix(name, base); ok && rotationSuffix.MatchString(suffix) {
		return true
	}
	rest, hasStem := strings.CutPrefix(name, strings.TrimSuffix(base, ext))
	suffix, hasExt := strings.CutSuffix(rest, ext)
	return hasStem && hasExt && rotationSuffix.MatchString(suffix)
}

// shape is the same for names that differ only in their numbers.
func shape(name string) string { return digits.ReplaceAllLiteralString(name, "0") }
