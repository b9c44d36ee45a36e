package s3store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7"

	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// deleteBatch is the most keys that S3 deletes with one request.
const deleteBatch = 1000

// Store is an objstore.Store below one prefix of a bucket.
type Store struct {
	client  *s3client.Bucket
	bucket  string
	prefix  string // empty, or ends with a slash
	options s3client.WriteOptions
	retry   retrier

	// What the server has been seen to do.
	conditional  atomic.Bool   // it honors If-None-Match
	verification atomic.Uint32 // the s3client.Verification that works, or 0 before the first Put
}

// Close closes the idle connections.
func (s *Store) Close() error { return s.client.Close() }

// Get implements objstore.Store.
func (s *Store) Get(ctx context.Context, key string, maxBytes int64) (content []byte, _ error) {
	err := s.retry.do(ctx, func() (err error) {
		content, err = s.client.Read(ctx, s.prefix+key, maxBytes)
		return err
	})
	return content, s.explainRead(ctx, key, err)
}

// GetRange implements objstore.Store.
func (s *Store) GetRange(ctx context.Context, key string, position int64, dst []byte) error {
	if position < 0 {
		return fmt.Errorf("reading %s at position %d: %w", s.url(key), position, objstore.ErrSize)
	}
	if len(dst) == 0 { // HTTP has no empty range
		return nil
	}
	err := s.retry.do(ctx, func() error { return s.client.ReadRange(ctx, s.prefix+key, position, dst) })
	return s.explainRead(ctx, key, err)
}

// explainRead settles with a listing whether an object is missing, if the response leaves that open.
// S3 denies the read of a missing object if s3:ListBucket is limited to a prefix, and a proxy that
// has lost its server responds with 404 to everything.
func (s *Store) explainRead(ctx context.Context, key string, err error) error {
	e, ok := errors.AsType[*s3client.Error](err)
	if !ok {
		return err
	}
	denied := e.Code == minio.AccessDenied && !e.NoCredentials
	unconfirmed := e.Code == minio.NoSuchKey && e.RequestID == ""
	if !denied && !unconfirmed {
		return s.explain(err, getAction)
	}
	exists := false
	listErr := s.client.Walk(ctx, s.prefix+key, func(o s3client.Object) bool {
		exists = o.Key == s.prefix+key
		return false
	})
	switch {
	case listErr == nil && !exists:
		return fmt.Errorf("reading %s: %w", s.url(key), fs.ErrNotExist)
	case listErr != nil && (unconfirmed || isTemporary(listErr)):
		return s.explain(listErr, listAction)
	case unconfirmed:
		return fmt.Errorf("reading %s: the server lists the object, but has responded with 404", s.url(key))
	case listErr != nil:
		return fmt.Errorf("%w; or the object is missing, which S3 reports only with %s", s.explain(err, getAction), listAction)
	}
	return s.explain(err, getAction)
}

// List implements objstore.Store. After a temporary error it resumes behind the last key.
func (s *Store) List(ctx context.Context, prefix string, each func(objstore.Object) bool) error {
	var last string
	var disorder error
	visit := func(o s3client.Object) bool {
		if strings.HasSuffix(o.Key, "/") { // some tools make an object for a folder
			return true
		}
		if o.Key <= last || !strings.HasPrefix(o.Key, s.prefix+prefix) {
			disorder = fmt.Errorf("listing %s: %w: the server has returned %q after %q; use one that lists a prefix in the order of its keys",
				s.url(prefix), errors.ErrUnsupported, o.Key, last)
			return false
		}
		last = o.Key
		return each(objstore.Object{Key: o.Key[len(s.prefix):], Size: o.Size, Archived: o.Archived})
	}
	err := s.retry.do(ctx, func() error { return s.client.WalkAfter(ctx, s.prefix+prefix, last, visit) })
	if disorder != nil {
		return disorder
	}
	return s.explain(err, listAction)
}

// Delete implements objstore.Store.
func (s *Store) Delete(ctx context.Context, keys []string) error {
	for batch := range slices.Chunk(keys, deleteBatch) {
		names := make([]string, len(batch))
		for i, key := range batch {
			names[i] = s.prefix + key
		}
		if err := s.retry.do(ctx, func() error { return s.client.RemoveAll(ctx, names) }); err != nil {
			return s.explain(err, deleteAction)
		}
	}
	return nil
}

func (s *Store) url(key string) string { return "s3://" + s.bucket + "/" + s.prefix + key }
