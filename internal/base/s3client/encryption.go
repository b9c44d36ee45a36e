package s3client

import (
	"errors"
	"fmt"

	"github.com/minio/minio-go/v7/pkg/encrypt"
)

// ErrKeyWithoutKMS is the error of [ParseEncryption] for a key that its algorithm would not use.
var ErrKeyWithoutKMS = errors.New("a key of KMS needs the algorithm aws:kms")

// ParseEncryption returns the server-side encryption for an algorithm, which is AES256, aws:kms, or
// empty for the bucket's default. kmsKey may be empty.
func ParseEncryption(algorithm, kmsKey string) (encrypt.ServerSide, error) {
	switch {
	case algorithm == "aws:kms":
		return encrypt.NewSSEKMS(kmsKey, nil)
	case kmsKey != "":
		return nil, ErrKeyWithoutKMS
	case algorithm == "AES256":
		return encrypt.NewSSE(), nil
	case algorithm != "":
		return nil, fmt.Errorf("%q is not an algorithm of server-side encryption; use AES256 or aws:kms", algorithm)
	}
	return nil, nil
}
