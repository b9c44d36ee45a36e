package s3store

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/moldau/moldau/internal/base/s3client"
)

// stallLimit is how long a read may make no progress before it is repeated. Uploads get longer.
const stallLimit = 10 * time.Second

// Config says where the objects are, and how to reach them.
type Config struct {
	Bucket string
	// Prefix is the folder in the bucket. It may be empty. Slashes at its ends are ignored.
	Prefix string
	// Endpoint is http://HOST:PORT or https://HOST:PORT, or empty for AWS.
	Endpoint string
	// Region is by default the one in Endpoint, or else s3client.DefaultRegion.
	Region string
	// PathStyle puts the bucket in the path rather than in the host name. It needs an Endpoint.
	PathStyle bool
	// Without AccessKey and SecretKey, credentials come from the process's AWS_* variables, its
	// profile or its IAM role. SessionToken is only for temporary keys.
	AccessKey, SecretKey, SessionToken string
	// Encryption is AES256, aws:kms, or empty for the bucket's default. KMSKey is for aws:kms.
	Encryption, KMSKey string
	// Patient is for a caller that has no backoff of its own. A request then waits up to two minutes
	// between its attempts in all, if the server throttles it, or fails after having worked.
	Patient bool
	// Transport is nil for the usual one.
	Transport http.RoundTripper
}

// New returns a store. It makes no request.
func New(c Config) (*Store, error) {
	if err := s3utils.CheckValidBucketName(c.Bucket); err != nil {
		return nil, fmt.Errorf("the bucket %q is invalid: %w", c.Bucket, err)
	}
	s := &Store{bucket: c.Bucket, retry: retrier{patient: c.Patient}}
	if folder := strings.Trim(c.Prefix, "/"); folder != "" {
		if !fs.ValidPath(folder) || folder == "." {
			return nil, fmt.Errorf("the prefix %q is invalid: no name in it may be empty, . or ..; remove that name", c.Prefix)
		}
		s.prefix = folder + "/"
	}
	var err error
	if s.options.Encryption, err = s3client.ParseEncryption(c.Encryption, c.KMSKey); err != nil {
		return nil, err
	}
	if s.client, err = c.newClient(); err != nil {
		return nil, err
	}
	return s, nil
}

func (c *Config) newClient() (*s3client.Bucket, error) {
	endpoint, err := s3client.ParseEndpoint(c.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("the endpoint is invalid: %w", err)
	}
	if s3client.IsGoogle(endpoint) {
		return nil, errors.New("the S3 API of Google Cloud Storage ignores If-None-Match on writes, so two clusters could write the same objects; use another store")
	}
	if named := s3client.RegionOf(endpoint); named != "" && c.Region != "" && named != c.Region {
		return nil, fmt.Errorf("the region is %s, but the endpoint is in %s; remove the one that is not the bucket's", c.Region, named)
	}
	identity, err := c.identity()
	if err != nil {
		return nil, err
	}
	return s3client.New(s3client.Config{
		Bucket:    c.Bucket,
		Endpoint:  endpoint,
		Region:    c.Region,
		PathStyle: c.PathStyle && c.Endpoint != "",
		Identity:  identity,
		Transport: c.Transport,
		Stall:     stallLimit,
		Attempts:  1,
	})
}

func (c *Config) identity() (*s3client.Identity, error) {
	switch {
	case c.AccessKey != "" && c.SecretKey != "":
		return s3client.Static(c.AccessKey, c.SecretKey, c.SessionToken), nil
	case c.AccessKey != "" || c.SecretKey != "" || c.SessionToken != "":
		return nil, errors.New("the credentials are incomplete; set both the access key and its secret, or neither")
	}
	return s3client.Ambient(c.Transport), nil
}
