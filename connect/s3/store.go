package s3

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/base/s3client"
)

// A store is a bucket as a filesink.Store.
type store struct {
	*bucket
	options s3client.WriteOptions
}

func newStore(cfg connect.Config) (_ *store, err error) {
	s := &store{options: s3client.WriteOptions{ACL: cfg["s3.acl.canned"]}}
	s.options.Encryption, err = s3client.ParseEncryption(cfg["s3.ssea.name"], cfg["s3.sse.kms.key.id"])
	if errors.Is(err, s3client.ErrKeyWithoutKMS) {
		err = httpsink.Invalid("s3.ssea.name", "it must be aws:kms for s3.sse.kms.key.id")
	}
	if err == nil {
		s.bucket, err = newBucket(cfg)
	}
	if err == nil && s3client.IsGoogle(s.endpoint) {
		err = httpsink.Invalid(urlSetting, "the sink cannot write to Google Cloud Storage, whose S3 API ignores If-None-Match on writes, "+
			"so two tasks could write the same records; use another store")
	}
	return s, err
}

func (s *store) Upload(ctx context.Context, key string, content *io.SectionReader) error {
	return s.classify(s.client.Upload(ctx, key, content, s.options))
}

func (s *store) Create(ctx context.Context, key string, content []byte) error {
	return s.classify(s.client.Create(ctx, key, content, s.options))
}

func (s *store) Publish(ctx context.Context, from, to string) error {
	err := s.client.Copy(ctx, from, to, s.options)
	if err == nil {
		return nil
	}
	if exists, statErr := s.client.Exists(ctx, from); statErr == nil && !exists {
		return nil
	}
	return s.classify(err)
}

func (s *store) Read(ctx context.Context, key string) ([]byte, error) {
	var content bytes.Buffer
	err := s.download(ctx, object{Key: key}, &content)
	return content.Bytes(), err
}

func (s *store) Exists(ctx context.Context, key string) (bool, error) {
	exists, err := s.client.Exists(ctx, key)
	if e, ok := errors.AsType[*s3client.Error](err); !ok || !e.Denied() {
		return exists, s.classify(err)
	}
	// S3 denies the request for a missing object if s3:ListBucket is limited to a prefix.
	err = s.walk(ctx, key, func(o object) bool {
		exists = o.Key == key
		return false
	})
	return exists, err
}

func (s *store) List(ctx context.Context, dir string) (names []string, err error) {
	err = s.client.List(ctx, dir, func(o object) bool {
		if o.Key != dir+"/" { // some tools make an object for a directory
			names = append(names, path.Base(o.Key))
		}
		return true
	})
	return names, s.classify(err)
}

func (s *store) Remove(ctx context.Context, key string) error {
	return s.classify(s.client.Remove(ctx, key))
}
