package s3client

import (
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
)

// storeFactor lengthens the stall limit of an upload, which the server stores before it responds.
const storeFactor = 6

// errNoCRC means that the server has rejected or ignored a CRC-32C.
var errNoCRC = errors.New("the server does not support CRC-32C")

// Put writes an object whose CRC-32C is known, and has the server verify it. That costs no pass
// over the content, unless the server turns out to know only MD5. It makes one attempt, and does not
// use content after it has returned.
func (b *Bucket) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32, o WriteOptions) error {
	if !b.needsMD5.Load() {
		err := b.putWithCRC(ctx, key, content, crc, o)
		if !errors.Is(err, errNoCRC) {
			return b.failed(err, "writing", key)
		}
		b.needsMD5.Store(true)
	}
	digest, err := md5Of(content, crc)
	if err == nil {
		_, err = b.send(ctx, key, content, digest, o.put())
	}
	return b.failed(err, "writing", key)
}

func (b *Bucket) putWithCRC(ctx context.Context, key string, content *io.SectionReader, crc uint32, o WriteOptions) error {
	want := base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, crc))
	options := o.put()
	options.UserMetadata[minio.ChecksumCRC32C.Key()] = want
	info, err := b.send(ctx, key, content, "", options)
	switch {
	case rejectsChecksums(err):
		return errNoCRC
	case err != nil:
		return err
	case info.ChecksumCRC32C == "": // a server that has verified it repeats it
		return errNoCRC
	case info.ChecksumCRC32C != want:
		return fmt.Errorf("the server has stored content with the CRC-32C %s instead of %s", info.ChecksumCRC32C, want)
	}
	return nil
}

// rejectsChecksums reports whether a response objects to the checksum's header, and not to its value.
func rejectsChecksums(err error) bool {
	resp, _ := errors.AsType[minio.ErrorResponse](err)
	message := strings.ToLower(resp.Message)
	return resp.StatusCode == http.StatusNotImplemented ||
		resp.StatusCode == http.StatusBadRequest && (strings.Contains(message, "unsupported header") || strings.Contains(message, "content-md5 http header is required"))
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

func (b *Bucket) send(ctx context.Context, key string, content *io.SectionReader, digest string, options minio.PutObjectOptions) (minio.UploadInfo, error) {
	ctx, cancel := b.bounded(ctx, content.Size(), 2*storeFactor*b.stall)
	defer cancel()
	dog := watch(ctx, storeFactor*b.stall)
	defer dog.stop()
	body := &borrowedReader{from: watchedReader{from: io.NewSectionReader(content, 0, content.Size()), dog: dog}}
	defer body.release()
	info, err := minio.Core{Client: b.client}.PutObject(dog.ctx, b.name, key, body, content.Size(), digest, "", options)
	return info, dog.explain(err)
}

// A borrowedReader is the body of a request. net/http may still read it after the request has
// failed, when its owner already uses the memory for something else.
type borrowedReader struct {
	mu   sync.Mutex // held during a read
	from io.Reader  // nil once it is released
}

func (r *borrowedReader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.from == nil {
		return 0, fs.ErrClosed
	}
	return r.from.Read(p)
}

func (r *borrowedReader) release() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.from = nil
}
