package s3store

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// Put implements objstore.Store. It makes no pass over content if the server checks a CRC-32C.
func (s *Store) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32) error {
	how := s3client.Verification(s.verification.Load())
	if how == 0 {
		var err error
		if how, err = s.findVerification(ctx); err != nil {
			return s.explain(err, putAction)
		}
		s.verification.Store(uint32(how))
	}
	err := s.retry.do(ctx, func() error { return s.client.Put(ctx, s.prefix+key, content, crc, how, s.options) })
	return s.explain(err, putAction)
}

// findVerification returns the cheapest verification with which the server rejects a scratch object
// that has a wrong checksum, and accepts one that has the right one.
func (s *Store) findVerification(ctx context.Context) (s3client.Verification, error) {
	key := objstore.ProbeKey()
	right := checksum.Of([]byte(key))
	for _, how := range []s3client.Verification{s3client.CRCHeader, s3client.CRCTrailer} {
		rejected, err := s.rejects(ctx, key, ^right, how)
		if err != nil {
			return 0, err
		}
		if !rejected {
			continue
		}
		if rejected, err = s.rejects(ctx, key, right, how); err != nil || !rejected {
			return how, err
		}
	}
	// This keeps a passing error, which has made both fail, from settling the choice.
	err := s.retry.do(ctx, func() error { return s.putScratch(ctx, key, right, s3client.MD5) })
	return s3client.MD5, err
}

// rejects reports whether the server objects to a scratch object's checksum, or to how it is sent.
func (s *Store) rejects(ctx context.Context, key string, crc uint32, how s3client.Verification) (rejected bool, err error) {
	err = s.retry.do(ctx, func() error {
		err := s.putScratch(ctx, key, crc, how)
		if rejected = isBadRequest(err, how); rejected {
			return nil
		}
		return err
	})
	return rejected, err
}

func isBadRequest(err error, how s3client.Verification) bool {
	e, ok := errors.AsType[*s3client.Error](err)
	switch {
	case !ok || isFull(e) || e.Code == "ExpiredToken" || e.Code == "RequestTimeout":
		return false
	case how == s3client.CRCTrailer && e.Status != 0 && !e.Temporary:
		return true // servers that do not know the encoding fail in many ways, also on the signature
	}
	return e.Status == http.StatusBadRequest || e.Status == http.StatusNotImplemented
}

// putScratch writes an object whose content is its key, and deletes it.
func (s *Store) putScratch(ctx context.Context, key string, crc uint32, how s3client.Verification) error {
	content := io.NewSectionReader(strings.NewReader(key), 0, int64(len(key)))
	err := s.client.Put(ctx, s.prefix+key, content, crc, how, s.options)
	if err == nil {
		_ = s.Delete(ctx, []string{key}) // a store that cannot delete can still write
	}
	return err
}
