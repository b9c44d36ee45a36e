package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
)

// A Store is a flat set of objects below one prefix. Keys are relative to that prefix, and consist
// of lowercase ASCII names with slashes between them. It is safe for concurrent use.
//
// An object appears whole or not at all, is durable when its write returns, and is visible to every
// later call. A write that fails may still take effect, even later. Every call returns soon after
// its context ends, and gives up by itself on a server that has stopped responding. An error names
// the object and the cause.
type Store interface {
	// Put writes an object under a key that is used for no other content. It fails unless the bytes
	// that are stored have the given CRC-32C. It may read content more than once.
	Put(ctx context.Context, key string, content *io.SectionReader, crc uint32) error
	// Create writes a small object. The error matches fs.ErrExist if there is one with that key.
	Create(ctx context.Context, key string, content []byte) error
	// Get returns a whole object. The error matches fs.ErrNotExist if there is none, and ErrSize if
	// it has more than maxBytes.
	Get(ctx context.Context, key string, maxBytes int64) ([]byte, error)
	// GetRange fills dst with the bytes from a position on. The error matches fs.ErrNotExist if
	// there is no such object, and ErrSize if it ends earlier.
	GetRange(ctx context.Context, key string, position int64, dst []byte) error
	// List calls each for the objects whose keys begin with prefix, in the byte order of their keys,
	// until it returns false. prefix is empty or ends with a slash. each may call the Store.
	List(ctx context.Context, prefix string, each func(Object) bool) error
	// Delete removes objects. A missing one is not an error.
	Delete(ctx context.Context, keys []string) error
}

// Object is an entry of a listing.
type Object struct {
	Key  string
	Size int64
	// Archived is set if the object is in a storage class from which it must be restored to be read.
	Archived bool
}

var (
	// ErrSize means that an object is shorter or longer than the caller expects.
	ErrSize = errors.New("the object has an unexpected size")
	// ErrArchived means that an object must be restored before it can be read.
	ErrArchived = errors.New("the object is archived")
	// ErrDenied means that the credentials were rejected, or lack a permission.
	ErrDenied = errors.New("access is denied")
	// ErrNoStore means that the bucket or the directory itself does not exist.
	ErrNoStore = errors.New("does not exist")
	// ErrCredentials is the ErrDenied for credentials that are missing, wrong or expired.
	ErrCredentials = fmt.Errorf("%w: there are no valid credentials", ErrDenied)
)
