package s3client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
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

// An Object is an entry of a listing.
type Object struct {
	Key  string
	Size int64
	// ETag changes with the content, but can also change without it.
	ETag string
}

// WriteOptions apply to a new object.
type WriteOptions struct {
	ACL        string             // a canned one, or empty
	Encryption encrypt.ServerSide // nil for the bucket's default
}

func (o WriteOptions) put() minio.PutObjectOptions {
	// One request takes up to 5 GiB, and unlike a multipart upload leaves nothing behind if it is cut off.
	options := minio.PutObjectOptions{DisableMultipart: true, SendContentMd5: true, DisableContentSha256: true, ServerSideEncryption: o.Encryption}
	if o.ACL != "" {
		options.UserMetadata = map[string]string{"x-amz-acl": o.ACL}
	}
	return options
}

// Close closes the client's connections.
func (b *Bucket) Close() error {
	(&http.Client{Transport: b.transport}).CloseIdleConnections()
	return nil
}

// bounded returns a context for a request with size bytes of content, so that a stalled one is repeated.
func (b *Bucket) bounded(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	const slowest = 256 << 10 // bytes a second
	return context.WithTimeout(ctx, b.stall+time.Duration(size/slowest)*time.Second)
}

// Upload writes an object, and replaces one that exists.
func (b *Bucket) Upload(ctx context.Context, key string, content *io.SectionReader, o WriteOptions) error {
	ctx, cancel := b.bounded(ctx, content.Size())
	defer cancel()
	_, err := b.client.PutObject(ctx, b.name, key, content, content.Size(), o.put())
	return b.failed(err, "writing", key)
}

// Create writes a small object unless it exists. Some servers ignore the condition.
func (b *Bucket) Create(ctx context.Context, key string, content []byte, o WriteOptions) error {
	ctx, cancel := b.bounded(ctx, 0)
	defer cancel()
	options := o.put()
	options.SetMatchETagExcept("*")
	_, err := b.client.PutObject(ctx, b.name, key, bytes.NewReader(content), int64(len(content)), options)
	return b.failed(err, "writing", key)
}

// Copy copies an object on the server. Servers differ in their error for a source that is missing.
func (b *Bucket) Copy(ctx context.Context, from, to string, o WriteOptions) error {
	ctx, cancel := b.bounded(ctx, 128<<20)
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
	ctx, cancel := b.bounded(ctx, 0)
	defer cancel()
	_, err := b.client.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
	if err = b.failed(err, "reading", key); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Download copies an object's content. Its size only sets the deadline.
func (b *Bucket) Download(ctx context.Context, o Object, to io.Writer) error {
	ctx, cancel := b.bounded(ctx, o.Size)
	defer cancel()
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, o.Key, minio.GetObjectOptions{})
	if err == nil {
		defer body.Close()
		_, err = io.Copy(to, body)
	}
	return b.failed(err, "reading", o.Key)
}

// Remove removes an object, if it exists.
func (b *Bucket) Remove(ctx context.Context, key string) error {
	ctx, cancel := b.bounded(ctx, 0)
	defer cancel()
	err := b.failed(b.client.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{}), "deleting", key)
	if errors.Is(err, fs.ErrNotExist) { // as on Google Cloud Storage
		return nil
	}
	return err
}

// List calls f for the objects and the directories in dir, until it returns false.
func (b *Bucket) List(ctx context.Context, dir string, f func(Object) bool) error {
	return b.list(ctx, minio.ListObjectsOptions{Prefix: dir + "/"}, f)
}

// Walk calls f for all objects whose keys start with prefix, until it returns false.
func (b *Bucket) Walk(ctx context.Context, prefix string, f func(Object) bool) error {
	return b.list(ctx, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}, f)
}

var errStalled = errors.New("the server has stopped responding")

func (b *Bucket) list(ctx context.Context, options minio.ListObjectsOptions, f func(Object) bool) error {
	// A listing can have any number of pages, so the deadline is for each entry.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(b.stall, func() { cancel(errStalled) })
	defer stalled.Stop()
	for info := range b.client.ListObjectsIter(ctx, b.name, options) {
		if info.Err != nil && ctx.Err() != nil {
			break
		}
		if info.Err != nil || !f(Object{Key: info.Key, Size: info.Size, ETag: info.ETag}) {
			return b.failed(info.Err, "listing", options.Prefix)
		}
		stalled.Reset(b.stall)
	}
	// The iterator can end without an error if ctx does.
	return b.failed(context.Cause(ctx), "listing", options.Prefix)
}
