package config

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/moldau/moldau/internal/storage/objstore"
)

// RemoteS3 holds the settings of a bucket of S3. See s3store.Config.
type RemoteS3 struct {
	Bucket, Prefix                     string
	Endpoint, Region                   string
	PathStyle                          bool
	AccessKey, SecretKey, SessionToken string
	Encryption, KMSKey                 string
}

// An S3Opener checks the settings of a bucket and returns its store, without I/O. The program supplies
// it, so that one which embeds a node need not link an S3 client.
type S3Opener func(RemoteS3) (objstore.Store, error)

// Open returns the store that URL names. It does no I/O. openS3 may be nil. If the store is an
// io.Closer, the caller closes it.
func (r *Remote) Open(openS3 S3Opener) (objstore.Store, error) {
	switch {
	case r.URL == "":
		return nil, fmt.Errorf("no bucket is configured; set %s", remoteURL)
	case r.dir != "":
		return objstore.NewDirectory(r.dir), nil
	case openS3 == nil:
		return nil, fmt.Errorf("%s: an embedded node has no S3 client; use file:///PATH, or run moldau server", remoteURL)
	}
	return openS3(r.s3)
}

// RemoteAt returns the settings of the bucket at another URL, with the same endpoint and credentials.
func (b *Broker) RemoteAt(url string) (Remote, error) {
	other := *b
	other.Warnings = nil
	other.Remote.URL = url
	other.Remote.dir = ""
	err := other.resolveBucket()
	return other.Remote, err
}

// resolveBucket also checks the settings of a node that does not use them, because DescribeConfigs
// would show credentials in a URL.
func (b *Broker) resolveBucket() error {
	r := &b.Remote
	if strings.ContainsAny(b.values.str(remoteEndpoint), "@?#") {
		return b.problem(remoteEndpoint, "it must be without a user or parameters; keys belong in %s and %s", remoteKey, remoteSecret)
	}
	scheme, rest, _ := strings.Cut(r.URL, "://")
	switch scheme = strings.ToLower(scheme); {
	case r.URL == "":
		return nil
	case scheme == "http" || scheme == "https":
		return b.problem(remoteURL, "it must be s3://BUCKET/PREFIX; the address of the server belongs in %s", remoteEndpoint)
	case scheme != "s3" && scheme != "file":
		return b.problem(remoteURL, "it must be s3://BUCKET/PREFIX or file:///PATH; for another store with the S3 API, also set %s", remoteEndpoint)
	case scheme == "file":
		return b.resolveDirectory()
	case strings.ContainsAny(rest, "@?#"): // the URL is not shown, since it may hold a secret
		return b.problem(remoteURL, "it must be s3://BUCKET/PREFIX, without credentials or parameters; use %s, %s, %s and %s for those",
			remoteKey, remoteSecret, remoteRegion, remoteEndpoint)
	}
	return b.resolveS3(rest)
}

func (b *Broker) resolveDirectory() error {
	u, err := url.Parse(b.Remote.URL)
	if err != nil || u.Host != "" || u.User != nil || strings.Trim(u.Path, "/") == "" || strings.ContainsAny(b.Remote.URL, "?#") {
		return b.problem(remoteURL, "it must be file:///PATH, with three slashes and the absolute path of a directory; "+
			"write %%, ? and # in the path as %%25, %%3F and %%23")
	}
	path := u.Path
	if filepath.VolumeName(path[1:]) != "" {
		path = path[1:]
	}
	b.Remote.dir = filepath.Clean(path)
	for _, name := range []string{remoteEndpoint, remoteRegion, remoteKey, remoteSecret, remoteToken} {
		if b.values.str(name) != "" {
			b.warn(b.problem(name, "it has no effect, because %s is a directory; delete it", remoteURL))
		}
	}
	for _, name := range []string{remoteEncryption, remoteKMSKey} {
		if b.values.str(name) != "" {
			return b.problem(name, "%s is a directory, whose files would not be encrypted; delete this setting, and encrypt the volume", remoteURL)
		}
	}
	return nil
}

// resolveS3 takes the URL without its scheme.
func (b *Broker) resolveS3(location string) error {
	v := &b.values
	bucket, prefix, _ := strings.Cut(location, "/")
	b.Remote.s3 = RemoteS3{
		Bucket:       bucket,
		Prefix:       prefix,
		Endpoint:     v.str(remoteEndpoint),
		Region:       v.str(remoteRegion),
		PathStyle:    v.flag(remotePathStyle),
		AccessKey:    v.str(remoteKey),
		SecretKey:    v.str(remoteSecret),
		SessionToken: v.str(remoteToken),
		Encryption:   v.str(remoteEncryption),
		KMSKey:       v.str(remoteKMSKey),
	}
	switch c := &b.Remote.s3; {
	case strings.Contains(bucket, ":"):
		return b.problem(remoteURL, "it must be s3://BUCKET/PREFIX; the address of the server belongs in %s", remoteEndpoint)
	case c.AccessKey != "" && c.SecretKey == "":
		return b.problem(remoteKey, "it needs %s too", remoteSecret)
	case c.AccessKey == "" && (c.SecretKey != "" || c.SessionToken != ""):
		return b.problem(remoteKey, "it must be set if %s or %s is", remoteSecret, remoteToken)
	}
	return nil
}
