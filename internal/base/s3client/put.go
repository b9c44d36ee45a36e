package s3client

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"sync"

	"github.com/minio/minio-go/v7"
)

// storeFactor lengthens the stall limit of an upload, which the server stores before it responds.
const storeFactor = 6

// A Verification is a way to have the server check an upload. A server may ignore it without an error.
type Verification uint8

const (
	// CRCHeader sends the CRC-32C before the content.
	CRCHeader Verification = iota + 1
	// CRCTrailer sends the CRC-32C after the content. SeaweedFS checks only that.
	CRCTrailer
	// MD5 works with every server, but costs a slow pass over the content.
	MD5
)

// Put writes an object whose CRC-32C is known. It makes one attempt, and does not use content after
// it has returned.
func (b *Bucket) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32, how Verification, o WriteOptions) error {
	u := upload{body: io.NewSectionReader(content, 0, content.Size()), size: content.Size(), options: o.put()}
	encoded := base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc))
	switch how {
	case CRCHeader:
		u.options.UserMetadata[minio.ChecksumCRC32C.Key()] = encoded
	case CRCTrailer:
		u.addTrailer(minio.ChecksumCRC32C.Key(), encoded)
	case MD5:
		var err error
		if u.md5, err = md5Of(content, crc); err != nil {
			return b.failed(contentError{err}, "writing", key)
		}
	}
	return b.failed(b.send(ctx, key, u), "writing", key)
}

// A contentError is a failure to read what is uploaded, which is no fault of the server.
type contentError struct{ error }

// An upload is one request to write an object.
type upload struct {
	body    io.Reader
	size    int64
	md5     string // for Content-MD5, or empty
	payload string // for X-Amz-Content-Sha256, or empty if it is plain and unsigned
	options minio.PutObjectOptions
}

// md5Of returns the value for Content-MD5, if content has the given CRC-32C.
func md5Of(content *io.SectionReader, crc uint32) (string, error) {
	digest, sum := md5.New(), crc32.New(crc32.MakeTable(crc32.Castagnoli))
	if _, err := io.Copy(io.MultiWriter(digest, sum), io.NewSectionReader(content, 0, content.Size())); err != nil {
		return "", err
	}
	if sum.Sum32() != crc {
		return "", fmt.Errorf("the content has the CRC-32C %08x instead of %08x", sum.Sum32(), crc)
	}
	return base64.StdEncoding.EncodeToString(digest.Sum(nil)), nil
}

func (b *Bucket) send(ctx context.Context, key string, u upload) error {
	ctx, cancel := b.bounded(ctx, u.size, 2*storeFactor*b.stall)
	defer cancel()
	dog := watch(ctx, storeFactor*b.stall)
	defer dog.stop()
	body := &borrowedReader{from: watchedReader{from: u.body, dog: dog}}
	_, err := minio.Core{Client: b.client}.PutObject(dog.ctx, b.name, key, body, u.size, u.md5, u.payload, u.options)
	if readErr := body.release(); readErr != nil {
		return contentError{readErr}
	}
	return dog.explain(err)
}

// A borrowedReader is the body of a request. net/http may still read it after the request has
// failed, when its owner already uses the memory for something else.
type borrowedReader struct {
	mu   sync.Mutex // held during a read
	from io.Reader  // nil once it is released
	err  error      // of a read, other than io.EOF
}

func (r *borrowedReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.from == nil {
		return 0, fs.ErrClosed
	}
	n, err := r.from.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

// release ends the reads, and returns the error of one that has failed.
func (r *borrowedReader) release() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.from = nil
	return r.err
}
