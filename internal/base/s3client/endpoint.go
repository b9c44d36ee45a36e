package s3client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/moldau/moldau/internal/base/sockets"
)

// DefaultRegion applies if neither a [Config] nor its endpoint names one.
const DefaultRegion = "us-west-2"

// A Config says how to reach a bucket.
type Config struct {
	Bucket string
	// Endpoint is from [ParseEndpoint].
	Endpoint *url.URL
	// Region takes precedence over one in the endpoint's name. It may be empty.
	Region string
	// PathStyle puts the bucket in the path rather than in the host name, unless the endpoint needs it there.
	PathStyle bool
	// Identity is nil for anonymous requests.
	Identity *Identity
	// Transport is nil for the usual one.
	Transport http.RoundTripper
	// Stall is how long a request may make no progress. The default is two minutes.
	Stall time.Duration
	// Attempts is how often the client itself tries a request. The default is three.
	Attempts int
}

// idleConnections is enough for many reads in parallel to need no new connection.
const idleConnections = 256

// The errors of [New] that do not concern the endpoint.
var (
	ErrDirectoryBucket = errors.New("directory buckets (S3 Express One Zone) are not supported, because their listings have no order; use a general purpose bucket")
	ErrUnknownRegion   = errors.New("the region is not known; check its spelling, or upgrade Moldau if it is new")
)

// ParseEndpoint parses the URL of a server. The empty text is AWS.
func ParseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(cmp.Or(text, "https://s3.amazonaws.com"))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return nil, errors.New("it must be http://HOST:PORT or https://HOST:PORT, without a user or a path")
	}
	u.Host = strings.ToLower(u.Host)
	return u, nil
}

// RegionOf returns the region in the name of one of AWS's endpoints, or "".
func RegionOf(endpoint *url.URL) string {
	if accelerated(endpoint) {
		return ""
	}
	return s3utils.GetRegionFromURL(*endpoint)
}

func accelerated(endpoint *url.URL) bool {
	host := endpoint.Hostname()
	return host == "s3-accelerate.amazonaws.com" || host == "s3-accelerate.dualstack.amazonaws.com"
}

// IsGoogle reports whether an endpoint is Google Cloud Storage, on which [Bucket.Create] replaces an object.
func IsGoogle(endpoint *url.URL) bool { return s3utils.IsGoogleEndpoint(*endpoint) }

// New returns a client. It makes no request.
func New(c Config) (_ *Bucket, err error) {
	c.Region = cmp.Or(c.Region, RegionOf(c.Endpoint), DefaultRegion)
	if err := c.checkAWS(); err != nil {
		return nil, err
	}
	b := &Bucket{name: c.Bucket, identity: c.Identity, transport: c.Transport, stall: cmp.Or(c.Stall, 2*time.Minute)}
	if b.transport == nil {
		transport, err := minio.DefaultTransport(c.Endpoint.Scheme == "https")
		if err != nil {
			return nil, err
		}
		transport.MaxIdleConns, transport.MaxIdleConnsPerHost = idleConnections, idleConnections
		b.transport = sockets.ForHTTP(transport)
	}
	var creds *credentials.Credentials
	if c.Identity != nil {
		creds = c.Identity.Credentials()
	}
	b.client, err = c.newClient(creds, b.transport)
	return b, err
}

func (c *Config) newClient(creds *credentials.Credentials, transport http.RoundTripper) (*minio.Client, error) {
	host := c.Endpoint.Hostname()
	// With a region, the client never asks where the bucket is.
	options := &minio.Options{Secure: c.Endpoint.Scheme == "https", Region: c.Region, MaxRetries: cmp.Or(c.Attempts, 3), Creds: creds, Transport: transport}
	switch {
	case c.PathStyle && !accelerated(c.Endpoint):
		options.BucketLookup = minio.BucketLookupPath
	case host != "s3.amazonaws.com":
		options.BucketLookup = minio.BucketLookupDNS
	}
	client, err := minio.New(c.Endpoint.Host, options)
	if err != nil {
		return nil, err
	}
	// The library replaces most of AWS's hosts with the dual-stack one of the region.
	if accelerated(c.Endpoint) {
		client.SetS3TransferAccelerate(host)
	} else if RegionOf(c.Endpoint) != "" {
		client.SetS3EnableDualstack(strings.Contains(host, ".dualstack."))
	}
	return client, nil
}

// checkAWS rejects what the library would send to a wrong host of AWS.
func (c *Config) checkAWS() error {
	switch host := c.Endpoint.Hostname(); {
	case !s3utils.IsAmazonEndpoint(*c.Endpoint):
		return nil
	case strings.HasSuffix(c.Bucket, "--x-s3") || strings.HasPrefix(host, "s3express-"):
		return ErrDirectoryBucket
	case accelerated(c.Endpoint) && strings.Contains(c.Bucket, "."):
		return errors.New("transfer acceleration needs a bucket without a dot in its name")
	case accelerated(c.Endpoint) || s3utils.IsAmazonFIPSEndpoint(*c.Endpoint) || s3utils.IsAmazonPrivateLinkEndpoint(*c.Endpoint):
		return nil
	}
	// A region that the library lacks goes to us-east-1. Presigning shows the host without a request.
	client, err := c.newClient(credentials.NewStaticV4("unused", "unused", ""), http.DefaultTransport)
	if err != nil {
		return err
	}
	target, err := client.PresignedGetObject(context.Background(), "bucket", "key", time.Second, nil)
	if err == nil && !strings.Contains(target.Host, "."+c.Region+".") {
		return fmt.Errorf("%q: %w", c.Region, ErrUnknownRegion)
	}
	return err
}
