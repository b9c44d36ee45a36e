package hdfs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/colinmarc/hdfs/v2"
	krb "github.com/jcmturner/gokrb5/v8/client"

	"github.com/moldau/moldau/connect"
)

// A store is a directory of HDFS as a filesink.Store.
//
// HDFS cannot create a file together with its content, and its rename replaces a file. A rename does
// not replace a directory that has a file, though. An entry of Create is therefore a directory with
// one file, entryFile, that is renamed into place.
type store struct {
	root     string
	client   *hdfs.Client
	kerberos *krb.Client // nil if it is not used
}

const entryFile = "content"

// A remoteError is a Java exception of a server.
type remoteError interface {
	error
	hdfs.Error
}

// do runs an operation on a path unless ctx has ended. All errors but refusals are retriable.
func (s *store) do(ctx context.Context, name string, operation func(name string) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	err := operation(path.Join(s.root, name))
	if err == nil || errors.Is(err, fs.ErrPermission) || errors.Is(err, fs.ErrInvalid) {
		return err
	}
	if remote, ok := errors.AsType[remoteError](err); ok {
		reason, _, _ := strings.Cut(remote.Message(), "\n")
		err = fmt.Errorf("%w: %s", err, reason)
	}
	return connect.Retriable(err)
}

func (s *store) Upload(ctx context.Context, name string, content *io.SectionReader) error {
	return s.do(ctx, name, func(name string) error { return s.write(ctx, name, content) })
}

func (s *store) write(ctx context.Context, name string, content io.Reader) error {
	w, err := s.client.Create(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist) {
		if err = cmp.Or(s.client.MkdirAll(path.Dir(name), 0o755), s.client.RemoveAll(name)); err == nil {
			w, err = s.client.Create(name)
		}
	}
	if err != nil {
		return err
	}
	for err == nil {
		if err = cmp.Or(ctx.Err(), w.SetDeadline(time.Now().Add(timeout))); err == nil {
			_, err = io.CopyN(w, content, 1<<20)
		}
	}
	if err != io.EOF {
		_ = w.Close() // the file is never published
		return err
	}
	return closeFile(ctx, w)
}

// closeFile waits until the NameNode knows that the last block is stored.
func closeFile(ctx context.Context, w *hdfs.FileWriter) error {
	for pause := 5 * time.Millisecond; ; pause *= 2 {
		if err := w.Close(); !hdfs.IsErrReplicating(err) || pause > timeout/2 {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *store) Publish(ctx context.Context, from, to string) error {
	return s.do(ctx, from, func(from string) error {
		to := path.Join(s.root, to)
		if err := s.client.MkdirAll(path.Dir(to), 0o755); err != nil {
			return err
		}
		err := s.client.Rename(from, to)
		if err != nil {
			if _, statErr := s.client.Stat(from); errors.Is(statErr, fs.ErrNotExist) {
				return nil
			}
		}
		return err
	})
}

func (s *store) Create(ctx context.Context, name string, content []byte) error {
	exists := false
	err := s.do(ctx, name, func(name string) error {
		draft := name + "." + rand.Text() // if it is left behind, the log removes it by its number
		if err := s.write(ctx, path.Join(draft, entryFile), bytes.NewReader(content)); err != nil {
			return err
		}
		err := s.client.Rename(draft, name)
		if err != nil {
			_, statErr := s.client.Stat(name)
			exists = statErr == nil
			_ = s.client.RemoveAll(draft)
		}
		return err
	})
	if exists {
		return fs.ErrExist
	}
	return err
}

func (s *store) Read(ctx context.Context, name string) (content []byte, err error) {
	err = s.do(ctx, name, func(name string) error {
		r, err := s.client.Open(path.Join(name, entryFile))
		if err != nil {
			return err
		}
		defer r.Close()
		if err = r.SetDeadline(time.Now().Add(timeout)); err == nil {
			content, err = io.ReadAll(r)
		}
		return err
	})
	return content, err
}

func (s *store) Exists(ctx context.Context, name string) (exists bool, err error) {
	err = s.do(ctx, name, func(name string) error {
		_, err := s.client.Stat(name)
		if exists = err == nil; errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return exists, err
}

func (s *store) List(ctx context.Context, dir string) (names []string, err error) {
	err = s.do(ctx, dir, func(dir string) error {
		entries, err := s.client.ReadDir(dir)
		for _, e := range entries {
			names = append(names, e.Name())
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return names, err
}

func (s *store) Remove(ctx context.Context, name string) error {
	return s.do(ctx, name, s.client.RemoveAll)
}

func (s *store) Close() error {
	defer s.logOut()
	return s.client.Close()
}

// logOut ends the renewal of tickets.
func (s *store) logOut() {
	if s.kerberos != nil {
		s.kerberos.Destroy()
	}
}
