package s3client

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// chunkBytes is the size of a chunk in the aws-chunked encoding. Servers may buffer a whole one.
const chunkBytes = 1 << 20

// addTrailer changes an upload to the aws-chunked encoding, with a header after the content. The
// library can only send a checksum that it computes itself, and copies every chunk to do so.
func (u *upload) addTrailer(name, value string) {
	content, contentBytes := u.body, u.size
	var parts []io.Reader
	addText := func(text string) {
		parts = append(parts, strings.NewReader(text))
		u.size += int64(len(text))
	}
	for left := contentBytes; left > 0; left -= chunkBytes {
		addText(fmt.Sprintf("%x\r\n", min(left, chunkBytes)))
		parts = append(parts, io.LimitReader(content, chunkBytes))
		addText("\r\n")
	}
	addText("0\r\n" + name + ":" + value + "\r\n\r\n")
	u.body = io.MultiReader(parts...)
	u.payload = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
	u.options.ContentEncoding = "aws-chunked"
	u.options.ServerSideEncryption = trailerHeaders{encryption: u.options.ServerSideEncryption, name: name, contentBytes: contentBytes}
}

// trailerHeaders announces a trailer. It poses as encryption, because the library lets nothing else
// add headers before a request is signed.
type trailerHeaders struct {
	encryption   encrypt.ServerSide // the real one, or nil
	name         string
	contentBytes int64
}

func (t trailerHeaders) Type() encrypt.Type { return encrypt.S3 }

func (t trailerHeaders) Marshal(h http.Header) {
	if t.encryption != nil {
		t.encryption.Marshal(h)
	}
	h.Set("X-Amz-Trailer", t.name)
	h.Set("X-Amz-Decoded-Content-Length", strconv.FormatInt(t.contentBytes, 10))
}
