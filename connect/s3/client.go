package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink"
	"github.com/moldau/moldau/connect/internal/httpsink"
	"github.com/moldau/moldau/internal/base/s3client"
)

const (
	bucketSetting = "s3.bucket.name"
	regionSetting = "s3.region"
	urlSetting    = "store.url"
	keySetting    = "aws.access.key.id"
	secretSetting = "aws.secret.access.key"
)

var clientSettings = connect.Settings{
	{Name: bucketSetting, Required: true, Check: s3utils.CheckValidBucketName, Doc: "The bucket, which must exist."},
	{Name: regionSetting, Doc: "The bucket's region. By default the one in `store.url`, or else `" + s3client.DefaultRegion + "`."},
	{Name: urlSetting, Doc: "The URL of a server other than AWS, such as `http://localhost:8333`."},
	{Name: "s3.path.style.access.enabled", Type: connect.SettingBoolean, Default: "true", Doc: "With `store.url`, put the bucket in the path rather than in the host name."},
	{Name: keySetting, Doc: "The access key. Without it, credentials come from the worker's `AWS_*` variables, its profile in `~/.aws`, or its IAM role; with `store.url`, only if the worker's `aws.credentials.allowed.urls` has it."},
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
	{Name: "s3.wan.mode", Harmless: []string{"false"}, Advice: "for transfer acceleration, set store.url=https://s3-accelerate.amazonaws.com"},
}

// tuning lists the settings of Confluent's S3 connectors that need no effect.
var tuning = slices.Concat(filesink.Tuning, []string{"s3.part.size", "s3.part.retries", "s3.retry.backoff.ms", "s3.http.send.expect.continue",
	"s3.elastic.buffer.*", "s3.compression.level", "s3.send.digest"})

type object = s3client.Object

// A bucket is a client whose errors are those that the worker expects.
type bucket struct {
	client    *s3client.Bucket
	endpoint  *url.URL
	anonymous bool // the worker's credentials are withheld, and the connector has none
}

// newBucket makes no request.
func newBucket(cfg connect.Config) (*bucket, error) {
	endpoint, err := s3client.ParseEndpoint(cfg[urlSetting])
	if err != nil {
		return nil, httpsink.Invalid(urlSetting, "%w", err)
	}
	identity, err := identityOf(cfg, endpoint)
	if err != nil {
		return nil, err
	}
	client, err := s3client.New(s3client.Config{
		Bucket: cfg[bucketSetting], Endpoint: endpoint, Region: cfg[regionSetting], Identity: identity,
		PathStyle: cfg[urlSetting] != "" && cfg.Bool("s3.path.style.access.enabled"),
	})
	switch {
	case errors.Is(err, s3client.ErrDirectoryBucket):
		return nil, httpsink.Invalid(bucketSetting, "%w", err)
	case errors.Is(err, s3client.ErrUnknownRegion):
		return nil, httpsink.Invalid(regionSetting, "%w", err)
	case err != nil:
		return nil, httpsink.Invalid(urlSetting, "%w", err)
	}
	return &bucket{client: client, endpoint: endpoint, anonymous: identity == nil}, nil
}

// checkRegion is only for validation: a connector that already runs with two regions uses the setting's.
func (b *bucket) checkRegion(cfg connect.Config) error {
	if named, set := s3client.RegionOf(b.endpoint), cfg[regionSetting]; named != "" && set != "" && named != set {
		return httpsink.Invalid(regionSetting, "it is %s, but %s is in %s; remove the one that is not the bucket's", set, urlSetting, named)
	}
	return nil
}

func (b *bucket) Close() error { return b.client.Close() }

func (b *bucket) walk(ctx context.Context, prefix string, f func(object) bool) error {
	return b.classify(b.client.Walk(ctx, prefix, f))
}

func (b *bucket) download(ctx context.Context, o object, to io.Writer) error {
	return b.classify(b.client.Download(ctx, o, to))
}

// classify marks an error of the client, which may be nil, if it may pass.
func (b *bucket) classify(err error) error {
	switch e, ok := errors.AsType[*s3client.Error](err); {
	case ok && b.anonymous && e.Denied():
		return fmt.Errorf("%v: %s", err, withheldAdvice) // not wrapped, because the advice on permissions does not apply
	case ok && e.Temporary:
		return connect.Retriable(err)
	}
	return err
}

// validationTimeout bounds all requests of a validation.
const validationTimeout = 20 * time.Second

// advise turns an error of a validation, which may be nil, into one for the setting that is at fault.
// actions are those that the connector needs on objects, and keyActions those on a key of KMS.
func advise(err error, cfg connect.Config, actions, keyActions string) error {
	e, ok := errors.AsType[*s3client.Error](err)
	switch bucket := cfg[bucketSetting]; {
	case err == nil:
		return nil
	case !ok:
	case e.NoCredentials:
		return httpsink.Invalid(keySetting, "%w; %s", err, useChain)
	case e.Code == minio.NoSuchBucket:
		return httpsink.Invalid(bucketSetting, "there is no such bucket; create it: aws s3 mb s3://%s", bucket)
	case e.Code == "InvalidAccessKeyId":
		return httpsink.Invalid(keySetting, "the server does not know this key; check it, and %s", urlSetting)
	case e.Code == "SignatureDoesNotMatch":
		return httpsink.Invalid(secretSetting, "the server rejects the signature; check the secret of the key")
	case e.Status == http.StatusMovedPermanently, e.Code == "AuthorizationHeaderMalformed":
		return httpsink.Invalid(regionSetting, "%w; set the region of the bucket", err)
	case e.Denied():
		return httpsink.Invalid(keySetting, "%w; allow s3:ListBucket on arn:aws:s3:::%s, and %s on arn:aws:s3:::%[2]s/*; with a key of KMS, also %[4]s on that",
			err, bucket, actions, keyActions)
	case e.Temporary:
		return httpsink.Invalid(urlSetting, "%w; check the URL, and that the server is running", err)
	}
	return httpsink.Invalid(urlSetting, "%w", err)
}
