package s3client

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7"
)

// An Error is the failure of a request. It matches fs.ErrNotExist for a missing object, and
// fs.ErrExist for one that [Bucket.Create] has found.
type Error struct {
	// Status and Code are the server's. They are zero if there was no response.
	Status int
	Code   string
	// Temporary says that the same request may succeed later.
	Temporary bool
	// NoCredentials says that the cause is a lack of credentials, and not of permissions.
	NoCredentials bool
	// RequestID is the server's. It is empty in the error page of a proxy, and on some servers.
	RequestID string

	request string
	cause   error
}

func (e *Error) Error() string { return e.request + ": " + e.cause.Error() }
func (e *Error) Unwrap() error { return e.cause }

// Archived is the code for an object that must be restored before it can be read.
const Archived = "InvalidObjectState"

// Denied reports whether the server has rejected the request's identity or its permissions.
func (e *Error) Denied() bool {
	return e.Code != Archived && (e.Status == http.StatusForbidden || e.Status == http.StatusUnauthorized)
}

var temporaryCodes = []string{"RequestTimeout", "ConditionalRequestConflict", "OperationAborted", "ExpiredToken", "IncompleteBody", "BadDigest"}

// failed describes the error of a request for a key. It returns nil for nil.
func (b *Bucket) failed(err error, action, key string) error {
	if err == nil {
		return nil
	}
	resp, _ := errors.AsType[minio.ErrorResponse](err)
	e := &Error{Status: resp.StatusCode, Code: resp.Code, RequestID: resp.RequestID, request: fmt.Sprintf("%s s3://%s/%s", action, b.name, key), cause: err}
	e.Temporary = e.Status < 300 || e.Status >= 500 && e.Status != http.StatusNotImplemented ||
		e.Status == http.StatusRequestTimeout || e.Status == http.StatusTooManyRequests || slices.Contains(temporaryCodes, e.Code)
	e.NoCredentials = errors.Is(err, errNoCredentials)
	switch absent := b.identity.absence(); {
	case errors.As(err, new(contentError)) || errors.Is(err, ErrSize) || errors.Is(err, errors.ErrUnsupported):
		e.Temporary = false
	case e.Code == minio.NoSuchKey && action == "writing": // the library's name for any 404 without a code
		e.cause = errors.New("the response has the status 404 and is not from an S3 server; check the endpoint, and any proxy before it")
	case e.Code == minio.NoSuchKey:
		e.cause = fs.ErrNotExist
	case e.Status == http.StatusPreconditionFailed:
		e.cause = fs.ErrExist
	case e.Code == Archived:
		e.cause = fmt.Errorf("the object is archived; restore it (aws s3api restore-object), and exempt it from the bucket's transitions: %w", err)
	case e.Denied() && absent != nil:
		e.cause = fmt.Errorf("the request was anonymous and was denied: %w", absent)
		e.Temporary, e.NoCredentials = true, true
	case e.Code != "":
		e.cause = fmt.Errorf("%s: %w", e.Code, err)
	}
	if e.NoCredentials || e.Code == "ExpiredToken" {
		b.identity.expire()
	}
	return e
}
