package s3client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/minio/minio-go/v7"
)

// ErrSize means that an object is larger than its reader allows, or ends before a range does.
var ErrSize = errors.New("the object has an unexpected size")

var errRangeIgnored = fmt.Errorf("%w: the server, or a proxy before it, ignores the Range header; use one that supports it", errors.ErrUnsupported)

// Read returns an object of at most maxBytes.
func (b *Bucket) Read(ctx context.Context, key string, maxBytes int64) (content []byte, _ error) {
	err := b.get(ctx, key, minio.GetObjectOptions{}, maxBytes, func(body io.Reader, size int64, _ http.Header) (err error) {
		switch {
		case size < 0: // the response is chunked
			content, err = io.ReadAll(io.LimitReader(body, min(maxBytes, maxObjectBytes)+1))
			size = int64(len(content))
		case size <= maxBytes:
			content = make([]byte, size)
			_, err = io.ReadFull(body, content)
		}
		if size > maxBytes {
			return fmt.Errorf("%w: it has more than %d bytes", ErrSize, maxBytes)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return content, nil
}

// ReadRange fills dst, which must not be empty, with an object's bytes from a position on.
func (b *Bucket) ReadRange(ctx context.Context, key string, position int64, dst []byte) error {
	last := position + int64(len(dst)) - 1
	tooShort := fmt.Errorf("%w: it ends before position %d", ErrSize, last+1)
	var options minio.GetObjectOptions
	options.Set("Range", fmt.Sprintf("bytes=%d-%d", position, last))
	err := b.get(ctx, key, options, int64(len(dst)), func(body io.Reader, size int64, header http.Header) error {
		var gotFirst, gotLast int64
		_, unranged := fmt.Sscanf(header.Get("Content-Range"), "bytes %d-%d/", &gotFirst, &gotLast)
		switch {
		case unranged != nil && size >= 0 && size <= last:
			return tooShort
		case unranged != nil && position == 0 && size == last+1: // the range is the whole object
		case unranged != nil || gotFirst != position || gotLast > last:
			return errRangeIgnored
		case gotLast < last:
			return tooShort
		}
		_, err := io.ReadFull(body, dst)
		return err
	})
	if e, ok := errors.AsType[*Error](err); ok && e.Status == http.StatusRequestedRangeNotSatisfiable {
		return b.failed(tooShort, "reading", key)
	}
	return err
}

// get passes a response to receive, with its size or -1. expected only sets the deadline.
func (b *Bucket) get(ctx context.Context, key string, options minio.GetObjectOptions, expected int64, receive func(io.Reader, int64, http.Header) error) error {
	ctx, cancel := b.bounded(ctx, expected, 2*b.stall)
	defer cancel()
	dog := watch(ctx, b.stall)
	defer dog.stop()
	body, info, header, err := minio.Core{Client: b.client}.GetObject(dog.ctx, b.name, key, options)
	if err == nil {
		defer body.Close()
		err = receive(watchedReader{from: body, dog: dog}, info.Size, header)
	}
	return b.failed(dog.explain(err), "reading", key)
}
