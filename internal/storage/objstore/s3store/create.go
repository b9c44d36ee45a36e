package s3store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// Create implements objstore.Store. It writes nothing under key before it has seen the server honor
// the condition, since one that ignores it would replace the object and report success.
func (s *Store) Create(ctx context.Context, key string, content []byte) error {
	if !s.conditional.Load() {
		if err := s.checkConditional(ctx); err != nil {
			return err
		}
		s.conditional.Store(true)
	}
	attempts, err := s.create(ctx, key, content)
	if attempts == 1 || !errors.Is(err, fs.ErrExist) {
		return err
	}
	// The object may be that of an earlier attempt, whose response was lost.
	stored, readErr := s.Get(ctx, key, int64(len(content)))
	switch {
	case readErr == nil && bytes.Equal(stored, content):
		return nil
	case readErr == nil || errors.Is(readErr, objstore.ErrSize):
		return err
	}
	return fmt.Errorf("writing %s: the outcome is unknown: %v", s.url(key), readErr)
}

func (s *Store) create(ctx context.Context, key string, content []byte) (attempts int, err error) {
	content = bytes.Clone(content) // net/http may still read it after a request has failed
	err = s.retry.do(ctx, func() error {
		attempts++
		return s.client.Create(ctx, s.prefix+key, content, s.options)
	})
	return attempts, s.explain(err, putAction)
}

// checkConditional creates a scratch object twice, and expects the server to reject that.
func (s *Store) checkConditional(ctx context.Context) error {
	key := objstore.ProbeKey()
	_, err := s.create(ctx, key, []byte(key))
	if err == nil || errors.Is(err, fs.ErrExist) {
		_, err = s.create(ctx, key, []byte(key))
		_ = s.Delete(ctx, []string{key}) // a store that cannot delete can still create
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if e, ok := errors.AsType[*s3client.Error](err); err != nil && !(ok && e.Status == http.StatusNotImplemented) {
		return err
	}
	return fmt.Errorf("writing to %s: %w: the server does not honor If-None-Match on writes, so two clusters could write the same objects; upgrade it, or use another",
		s.url(""), errors.ErrUnsupported)
}
