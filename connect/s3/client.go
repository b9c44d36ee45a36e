package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink"
	"github.com/moldau/moldau/connect/internal/httpsink"
)

const (
	bucketSetting = "s3.bucket.name"
	urlSetting    = "store.url"
	keySetting    = "aws.access.key.id"
	secretSetting = "aws.secret.access.key"
)

var clientSettings = connect.Settings{
	{Name: bucketSetting, Required: true, Check: s3utils.CheckValidBucketName, Doc: "The bucket, which must exist."},
	{Name: "s3.region", Default: "us-west-2", Doc: "The bucket's region."},
	{Name: urlSetting, Doc: "The URL of a server other than AWS, such as `http://localhost:8333`."},
	{Name: "s3.path.style.access.enabled", Type: connect.SettingBoolean, Default: "true", Doc: "With `store.url`, put the bucket in the path rather than in the host name."},
	{Name: keySetting, Doc: "The access key. Without it, credentials come from the worker's `AWS_*` variables, its `~/.aws/credentials`, or its IAM role; with `store.url`, only if the worker's `aws.credentials.allowed.urls` has it."},
	{Name: secretSetting, Type: connect.SettingPassword, Doc: "The secret of that key."},
	{Name: "aws.session.token", Type: connect.SettingPassword, Doc: "The token of a temporary key."},
}

const useChain = "set " + keySetting + ", or give the worker credentials or a role"

// unsupportedClient lists the settings of Confluent's S3 client that do more than tune.
var unsupportedClient = []httpsink.Unsupported{
	{Name: "s3.credentials.provider.class", Advice: useChain,
		Harmless: []string{"com.amazonaws.auth.DefaultAWSCredentialsProviderChain", "software.amazon.awssdk.auth.credentials.DefaultCredentialsProvider"}},
	{Name: "s3.credentials.provider.", Advice: useChain},
	{Name: "s3.proxy.", Advice: "set HTTPS_PROXY or HTTP_PROXY in the worker's environment"},
	{Name: "s3.sse.customer.key", Advice: "use keys that S3 or KMS manages"},
	{Name: "s3.wan.mode", Harmless: []string{"false"}, Advice: "for transfer acceleration, set store.url"},
}

// tuning lists the settings of Confluent's S3 connectors that need no effect.
var tuning = slices.Concat(filesink.Tuning, []string{"s3.part.size", "s3.part.retries", "s3.retry.backoff.ms", "s3.http.send.expect.continue",
	"s3.elastic.buffer.*", "s3.compression.level", "s3.send.digest"})

// A bucket is a client for one bucket.
type bucket struct {
	name      string
	client    *minio.Client
	transport *http.Transport
	anonymous bool // the worker's credentials are withheld, and the connector has none
}

// newBucket makes no request.
func newBucket(cfg connect.Config) (*bucket, error) {
	endpoint, err := url.Parse(cmp.Or(cfg[urlSetting], "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.Host == "" ||
		endpoint.User != nil || strings.Trim(endpoint.Path, "/") != "" || endpoint.RawQuery != "" {
		return nil, httpsink.Invalid(urlSetting, "it must be http://HOST:PORT or https://HOST:PORT, without a user or a path")
	}
	// With a region, the client never asks where the bucket is.
	options := &minio.Options{Secure: endpoint.Scheme == "https", Region: cmp.Or(cfg["s3.region"], "us-west-2"), MaxRetries: 3}
	if cfg[urlSetting] != "" {
		if options.BucketLookup = minio.BucketLookupDNS; cfg.Bool("s3.path.style.access.enabled") {
			options.BucketLookup = minio.BucketLookupPath
		}
	}
	if options.Creds, err = credentialsOf(cfg, endpoint); err != nil {
		return nil, err
	}
	b := &bucket{name: cfg[bucketSetting], anonymous: options.Creds == nil}
	if b.transport, err = minio.DefaultTransport(options.Secure); err != nil {
		return nil, err
	}
	options.Transport = b.transport
	if b.client, err = minio.New(endpoint.Host, options); err != nil {
		return nil, httpsink.Invalid(urlSetting, "%w", err)
	}
	return b, nil
}

func (b *bucket) Close() error {
	b.transport.CloseIdleConnections()
	return nil
}

// bounded returns a context for a request with size bytes of content, so that a stalled one is repeated.
func bounded(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	const slowest = 256 << 10 // bytes a second
	return context.WithTimeout(ctx, 2*time.Minute+time.Duration(size/slowest)*time.Second)
}

// failed describes the error of a request for a key, which may be nil. All but a refusal are retriable.
func (b *bucket) failed(err error, action, key string) error {
	if err == nil {
		return nil
	}
	resp, _ := errors.AsType[minio.ErrorResponse](err)
	switch {
	case resp.Code == minio.NoSuchKey:
		err = fs.ErrNotExist
	case resp.StatusCode == http.StatusPreconditionFailed:
		err = fs.ErrExist
	case b.anonymous && (resp.StatusCode == http.StatusForbidden || resp.StatusCode == http.StatusUnauthorized):
		err = fmt.Errorf("%v: %s", err, withheldAdvice) // not wrapped, because the advice on permissions does not apply
	case resp.Code != "":
		err = fmt.Errorf("%s: %w", resp.Code, err)
	}
	err = fmt.Errorf("%s s3://%s/%s: %w", action, b.name, key, err)
	passing := []string{"RequestTimeout", "ConditionalRequestConflict", "OperationAborted", "ExpiredToken", "IncompleteBody", "BadDigest"}
	if status := resp.StatusCode; status < 300 || status >= 500 && status != http.StatusNotImplemented ||
		status == http.StatusRequestTimeout || status == http.StatusTooManyRequests || slices.Contains(passing, resp.Code) {
		return connect.Retriable(err)
	}
	return err
}

// validationTimeout bounds all requests of a validation.
const validationTimeout = 20 * time.Second

// advise turns an error of a validation, which may be nil, into one for the setting that is at fault.
func advise(err error, cfg connect.Config, actions string) error {
	resp, _ := errors.AsType[minio.ErrorResponse](err)
	switch bucket := cfg[bucketSetting]; {
	case err == nil:
		return nil
	case resp.Code == minio.NoSuchBucket:
		return httpsink.Invalid(bucketSetting, "there is no such bucket; create it: aws s3 mb s3://%s", bucket)
	case resp.Code == "InvalidAccessKeyId":
		return httpsink.Invalid(keySetting, "the server does not know this key; check it, and %s", urlSetting)
	case resp.Code == "SignatureDoesNotMatch":
		return httpsink.Invalid(secretSetting, "the server rejects the signature; check the secret of the key")
	case resp.StatusCode == http.StatusMovedPermanently, resp.Code == "AuthorizationHeaderMalformed":
		return httpsink.Invalid("s3.region", "%w; set the region of the bucket", err)
	case resp.StatusCode == http.StatusForbidden:
		return httpsink.Invalid(keySetting, "%w; allow s3:ListBucket on arn:aws:s3:::%s, and %s on arn:aws:s3:::%[2]s/*", err, bucket, actions)
	case connect.IsRetriable(err):
		return httpsink.Invalid(urlSetting, "%w; check the URL, and that the server is running", err)
	}
	return httpsink.Invalid(urlSetting, "%w", err)
}
