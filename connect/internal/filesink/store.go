package filesink

import (
	"context"
	"io"
)

// A Store is a file system or a bucket. Paths are relative and separated by slashes. Its methods are
// called concurrently, must see the effect of every call that has returned, and mark the errors that
// may pass with connect.Retriable. A call that fails may have had its effect.
type Store interface {
	// Upload writes a file, and replaces one that exists. It need not be atomic.
	Upload(ctx context.Context, path string, content *io.SectionReader) error
	// Publish atomically gives an uploaded file a second path, or moves it there. It does nothing if
	// the file does not exist.
	Publish(ctx context.Context, from, to string) error
	// Create atomically writes a small entry, or returns fs.ErrExist if there is one.
	Create(ctx context.Context, path string, content []byte) error
	// Read returns the content of an entry from Create, or fs.ErrNotExist.
	Read(ctx context.Context, path string) ([]byte, error)
	// Exists reports whether there is a file or an entry at a path.
	Exists(ctx context.Context, path string) (bool, error)
	// List returns the names of the files and directories in a directory,
	// which need not exist. It may be a scan in ascending order rather than a snapshot.
	List(ctx context.Context, dir string) ([]string, error)
	// Remove removes a file or an entry, if it exists.
	Remove(ctx context.Context, path string) error
	Close() error
}
