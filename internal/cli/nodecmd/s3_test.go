package nodecmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/broker/config"
)

func TestOpenS3NamesTheWrongSetting(t *testing.T) {
	for want, c := range map[string]config.RemoteS3{
		"<nil>": {Bucket: "logs", Endpoint: "http://127.0.0.1:1", Encryption: "aws:kms", KMSKey: "k"},
		`remote.storage.url: the bucket "" is invalid`:         {},
		"remote.storage.url: the prefix":                       {Bucket: "logs", Prefix: "a/../b"},
		"remote.storage.endpoint: it must be http://HOST:PORT": {Bucket: "logs", Endpoint: "127.0.0.1:9000"},
		"it needs remote.storage.sse=aws:kms":                  {Bucket: "logs", KMSKey: "k"},
		"remote.storage.region: ":                              {Bucket: "logs", Region: "eu-wets-1"},
	} {
		c.AccessKey, c.SecretKey = "key", "secret"
		if _, err := openS3(c); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: got %v, want %s", c, err, want)
		}
	}
}
