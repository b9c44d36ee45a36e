package s3store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// The permissions that a store needs.
const (
	putAction    = "s3:PutObject"
	getAction    = "s3:GetObject"
	deleteAction = "s3:DeleteObject"
	listAction   = "s3:ListBucket"
)

// An explainedError is an error of the client with what to do about it.
type explainedError struct {
	cause  error
	kind   error  // one of package objstore's, or nil
	advice string // may be empty
}

func (e *explainedError) Error() string {
	if e.advice == "" {
		return e.cause.Error()
	}
	return strings.TrimSuffix(e.cause.Error(), ".") + "; " + e.advice
}

func (e *explainedError) Unwrap() error { return e.cause }

func (e *explainedError) Is(target error) bool { return errors.Is(e.kind, target) }

// explain gives an error, which may be nil, the kind that objstore.Store promises, and advice.
// action is the permission that the request needs.
func (s *Store) explain(err error, action string) error {
	e, ok := errors.AsType[*s3client.Error](err)
	if !ok {
		return err
	}
	x := &explainedError{cause: err}
	switch {
	case errors.Is(err, s3client.ErrSize):
		x.kind = objstore.ErrSize
	case e.Code == s3client.Archived:
		x.kind = objstore.ErrArchived
	case isFull(e):
		x.advice = "the bucket is full; raise its quota or add capacity, or lower the retention of tiered topics"
	case e.Code == minio.NoSuchBucket:
		x.kind = objstore.ErrNoStore
		x.advice = "check the endpoint and the bucket's name, or create it: aws s3 mb s3://" + s.bucket
	case e.Code == "RequestTimeTooSkewed":
		x.advice = "set the clock of this machine"
	case e.Status == http.StatusMovedPermanently || e.Code == minio.AuthorizationHeaderMalformed:
		x.advice = "set the region of the bucket"
	case credentialAdvice(e) != "":
		x.kind, x.advice = objstore.ErrCredentials, credentialAdvice(e)
	case e.Denied():
		x.kind, x.advice = objstore.ErrDenied, s.permissionAdvice(action)
	case e.Status == 0 && e.Code == "" && e.Temporary && !errors.Is(err, context.Canceled):
		x.advice = "check the endpoint, and that the server is running and reachable"
	}
	return x
}

var fullCodes = []string{"QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "XMinioStorageFull"}

func isFull(e *s3client.Error) bool {
	return e.Status == http.StatusInsufficientStorage || slices.Contains(fullCodes, e.Code)
}

// credentialAdvice returns "" unless the credentials are at fault.
func credentialAdvice(e *s3client.Error) string {
	switch {
	case e.NoCredentials:
		return "set an access key, or give the process credentials or a role"
	case e.Code == "InvalidAccessKeyId":
		return "check the access key and the endpoint"
	case e.Code == "SignatureDoesNotMatch":
		return "check the secret of the access key"
	case e.Code == "ExpiredToken" || e.Code == "InvalidToken":
		return "replace the session token, or use a role, whose credentials are renewed"
	}
	return ""
}

func (s *Store) permissionAdvice(action string) string {
	advice := fmt.Sprintf("allow %s on arn:aws:s3:::%s", action, s.bucket)
	if action != listAction {
		advice += "/" + s.prefix + "*"
	}
	switch action {
	case putAction:
		advice += ", and kms:GenerateDataKey if a key of KMS is used"
	case getAction:
		advice += ", and kms:Decrypt if a key of KMS is used"
	}
	return advice
}

func isTemporary(err error) bool {
	e, ok := errors.AsType[*s3client.Error](err)
	return ok && e.Temporary
}
