package s3client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// A Bucket is a client for one bucket. Its methods fail with an [*Error].
type Bucket struct {
	name      string
	client    *minio.Client
	transport http.RoundTripper
	identity  *Identity
	stall     time.Duration // how long a request without content may take
}

// maxObjectBytes is the most that one request can write.
const maxObjectBytes = 5 << 30

// WriteOptions apply to a new object.
type WriteOptions struct {
	ACL        string             // a canned one, or empty
	Encryption encrypt.ServerSide // nil for the bucket's default
}

func (o WriteOptions) put() minio.PutObjectOptions {
	// One request takes up to 5 GiB, and unlike a multipart upload leaves nothing behind if it is cut off.
	options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true, ServerSideEncryption: o.Encryption}
	options.UserMetadata = map[string]string{}
	if o.ACL != "" {
		options.UserMetadata["x-amz-acl"] = o.ACL
	}
	return options
}

// Close closes the client's connections.
func (b *Bucket) Close() error {
	(&http.Client{Transport: b.transport}).CloseIdleConnections()
	return nil
}

// bounded returns a context for a request with size bytes of content, so that a stalled one is repeated.
func (b *Bucket) bounded(ctx context.Context, size int64, latency time.Duration) (context.Context, context.CancelFunc) {
	const slowest = 256 << 10 // bytes a second
	return context.WithTimeout(ctx, latency+time.Duration(min(size, maxObjectBytes)/slowest)*time.Second)
}

// Upload writes an object, and replaces one that exists.
func (b *Bucket) Upload(ctx context.Context, key string, content *io.SectionReader, o WriteOptions) error {
	ctx, cancel := b.bounded(ctx, content.Size(), b.stall)
	defer cancel()
	_, err := b.client.PutObject(ctx, b.name, key, content, content.Size(), o.put())
	return b.failed(err, "writing", key)
}

// Create writes a small object unless it exists. Some servers ignore the condition.
func (b *Bucket) Create(ctx context.Context, key string, content []byte, o WriteOptions) error {
	ctx, cancel := b.bounded(ctx, int64(len(content)), b.stall)
	defer cancel()
	options := o.put()
	options.SetMatchETagExcept("*")
	_, err := b.client.PutObject(ctx, b.name, key, bytes.NewReader(content), int64(len(content)), options)
	return b.failed(err, "writing", key)
}

// Copy copies an object on the server. Servers differ in their error for a source that is missing.
func (b *Bucket) Copy(ctx context.Context, from, to string, o WriteOptions) error {
	ctx, cancel := b.bounded(ctx, 128<<20, b.stall)
	defer cancel()
	// A copy inherits neither encryption nor the ACL.
	headers, all := map[string]string{}, o.put().Header()
	all.Del("Content-Type")
	for name := range all {
		headers[name] = all.Get(name)
	}
	info, err := minio.Core{Client: b.client}.CopyObject(ctx, b.name, from, b.name, to, headers, minio.CopySrcOptions{}, minio.PutObjectOptions{})
	if err == nil && info.ETag == "" { // S3 reports a copy that fails late in the body of a response with status 200.
		err = errors.New("the server did not confirm the copy")
	}
	return b.failed(err, "copying to", to)
}

// Exists reports whether there is an object. It needs the permission to read it.
func (b *Bucket) Exists(ctx context.Context, key string) (bool, error) {
	_, _, err := b.Stat(ctx, key)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Stat returns an object's size, and when it was written by the server's clock.
func (b *Bucket) Stat(ctx context.Context, key string) (size int64, modified time.Time, _ error) {
	ctx, cancel := b.bounded(ctx, 0, b.stall)
	defer cancel()
	info, err := b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
	return info.Size, info.LastModified, b.failed(err, "reading", key)
}

// Download copies an object's content. Its size only sets the deadline.
func (b *Bucket) Download(ctx context.Context, o Object, to io.Writer) error {
	ctx, cancel := b.bounded(ctx, o.Size, b.stall)
	defer cancel()
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, o.Key, minio.GetObjectOptions{})
	if err == nil {
		defer body.Close()
		_, err = io.Copy(to, body)
	}
	return b.failed(err, "reading", o.Key)
}

// RemoveAll removes up to 1,000 objects with one request. Missing ones are not an error.
func (b *Bucket) RemoveAll(ctx context.Context, keys []string) error {
	dog := watch(ctx, storeFactor*b.stall)
	defer dog.stop()
	objects := make([]minio.ObjectInfo, len(keys))
	for i, key := range keys {
		objects[i].Key = key
	}
	results, err := b.client.RemoveObjectsWithIter(dog.ctx, b.name, slices.Values(objects), minio.RemoveObjectsOptions{})
	if err != nil {
		return b.failed(err, "deleting", keys[0])
	}
	for result := range results {
		resp, _ := errors.AsType[minio.ErrorResponse](result.Err)
		if resp.Code == minio.AccessDenied { // the error for one object has no status
			resp.StatusCode = http.StatusForbidden
			result.Err = resp
		}
		if result.Err != nil && resp.Code != minio.NoSuchKey {
			return b.failed(dog.explain(result.Err), "deleting", cmp.Or(result.ObjectName, keys[0]))
		}
	}
	// The iterator can end without an error if the context does.
	return b.failed(context.Cause(dog.ctx), "deleting", keys[0])
}

// Remove removes an object, if it exists.
func (b *Bucket) Remove(ctx context.Context, key string) error {
	ctx, cancel := b.bounded(ctx, 0, b.stall)
	defer cancel()
	err := b.failed(b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{}), "deleting", key)
	if errors.Is(err, fs.ErrNotExist) { // as on Google Cloud Storage
		return nil
	}
	return err
}
