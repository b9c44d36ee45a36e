//go:build manual

package s3store

import (
	"crypto/rand"
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/moldau/moldau/internal/base/s3client"
	"github.com/moldau/moldau/internal/storage/objstore"
)

var serverURL = flag.String("s3", "", "the URL of the SeaweedFS server that test/connect/objects/run.sh starts")

// serverConfig returns once the bucket takes writes. The config has a new prefix.
func serverConfig(t *testing.T) Config {
	if *serverURL == "" {
		t.Skip("run with make suite NAME=stores-s3")
	}
	c := Config{Bucket: "lake", Prefix: "кластер 1+a/" + rand.Text(), Endpoint: *serverURL, PathStyle: true, AccessKey: "moldau", SecretKey: "moldau-secret"}
	options := &minio.Options{Creds: credentials.NewStaticV4(c.AccessKey, c.SecretKey, ""), Region: "us-west-2"}
	client := must(minio.New(strings.TrimPrefix(*serverURL, "http://"), options))
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
		_ = client.MakeBucket(t.Context(), c.Bucket, minio.MakeBucketOptions{})
		_, err := client.PutObject(t.Context(), c.Bucket, "ready", strings.NewReader("1"), 1, minio.PutObjectOptions{})
		if err == nil {
			return c
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

func TestServerConforms(t *testing.T) {
	testConformance(t, func(t *testing.T) objstore.Store { return must(New(serverConfig(t))) }, 2100)
}

func TestServerNeedsNoMD5(t *testing.T) {
	s := must(New(serverConfig(t)))
	expect(t, put(t.Context(), s, "large", strings.Repeat("x", 20<<20+1)), nil)
	if how := s3client.Verification(s.verification.Load()); how == s3client.MD5 {
		t.Error("uploads are verified with MD5")
	}
}

func TestServerProblems(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Config)
		want   []string
	}{
		"key":    {func(c *Config) { c.AccessKey = "unknown" }, []string{"check the access key"}},
		"secret": {func(c *Config) { c.SecretKey = "wrong" }, []string{"check the secret"}},
		"reader": {func(c *Config) { c.AccessKey, c.SecretKey = "reader", "reader-secret" }, []string{"allow s3:PutObject", "allow s3:DeleteObject"}},
	} {
		t.Run(name, func(t *testing.T) {
			config := serverConfig(t)
			c.change(&config)
			expectProblems(t, must(New(config)), c.want...)
		})
	}
}
