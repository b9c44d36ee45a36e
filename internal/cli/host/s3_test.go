package host

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/broker/config"
)

func TestOpenS3NamesTheWrongSetting(t *testing.T) {
	setAWSVariables(t, "", "", "", "")
	for want, c := range map[string]config.RemoteS3{
		"<nil>": {Bucket: "logs", Endpoint: "http://127.0.0.1:1", Encryption: "aws:kms", KMSKey: "k"},
		`remote.storage.url: the bucket "" is invalid`:         {},
		"remote.storage.url: the prefix":                       {Bucket: "logs", Prefix: "a/../b"},
		"remote.storage.endpoint: it must be http://HOST:PORT": {Bucket: "logs", Endpoint: "127.0.0.1:9000"},
		"it needs remote.storage.sse=aws:kms":                  {Bucket: "logs", KMSKey: "k"},
		"remote.storage.region or ":                            {Bucket: "logs", Region: "eu-wets-1"},
	} {
		c.AccessKey, c.SecretKey = "key", "secret"
		if _, err := OpenS3(c); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: got %v, want %s", c, err, want)
		}
	}
}

func setAWSVariables(t *testing.T, s3, all, region, ignore string) {
	t.Setenv("AWS_ENDPOINT_URL_S3", s3)
	t.Setenv("AWS_ENDPOINT_URL", all)
	t.Setenv("AWS_REGION", region)
	t.Setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", ignore)
}

// No client is created here, so no request can be made.
func TestEndpointAndRegionComeFromTheEnvironment(t *testing.T) {
	const one, two, three = "http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"
	for _, c := range []struct {
		given                         config.RemoteS3
		s3, all, region, ignore, want string
	}{
		{all: one, region: "here", want: one + " here <nil>"},
		{s3: two, all: one, want: two + "  <nil>"},
		{given: config.RemoteS3{Endpoint: three, Region: "set"}, s3: two, region: "here", want: three + " set <nil>"},
		{all: one, ignore: "true", want: "  <nil>"},
		{all: "127.0.0.1:1", want: "127.0.0.1:1  AWS_ENDPOINT_URL: it must be"},
	} {
		setAWSVariables(t, c.s3, c.all, c.region, c.ignore)
		resolved, err := withAWSVariables(c.given)
		if got := fmt.Sprintf("%s %s %v", resolved.Endpoint, resolved.Region, err); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
