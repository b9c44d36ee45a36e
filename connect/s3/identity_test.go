package s3

import (
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/moldau/moldau/internal/connect/clients"
	"github.com/moldau/moldau/test/harness/virtual"
)

// giveWorkerKeys gives the worker static keys, and points every later source of credentials at mock.
func giveWorkerKeys(t *testing.T, mock string) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "worker-key", "AWS_SECRET_ACCESS_KEY": "worker-secret", "AWS_SESSION_TOKEN": "worker-token",
		"AWS_SHARED_CREDENTIALS_FILE": filepath.Join(t.TempDir(), "none"), "AWS_CONTAINER_CREDENTIALS_FULL_URI": mock,
		"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "", "AWS_WEB_IDENTITY_TOKEN_FILE": "", "AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_S3": "",
	} {
		t.Setenv(name, value)
	}
}

func TestWorkersIdentityGoesOnlyWhereTheWorkerSays(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, namedIn := range []string{"", clients.WorkerAWSURLs, "AWS_ENDPOINT_URL"} {
			var signed atomic.Bool
			c := connector(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Authorization")+r.Header.Get("X-Amz-Security-Token") != "" {
					signed.Store(true)
				}
				refuse(403, "AccessDenied")(w, r)
			}, keySetting+"=", secretSetting+"=")
			giveWorkerKeys(t, c.Config[urlSetting])
			switch namedIn {
			case clients.WorkerAWSURLs:
				c.Config[namedIn] = "https://other.invalid," + c.Config[urlSetting] + "/"
			case "AWS_ENDPOINT_URL":
				t.Setenv(namedIn, c.Config[urlSetting])
			}
			err := Sink.Validate(t.Context(), c)
			if want := namedIn != ""; err == nil || signed.Load() != want || strings.Contains(err.Error(), clients.AWSURLsSetting) == want {
				t.Errorf("named in %q: signed is %v: %v", namedIn, signed.Load(), err)
			}
		}
	})
}

func TestOnlyS3CountsAsAWS(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL", "")
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	for text, want := range map[string]bool{
		"https://s3.amazonaws.com": true, "https://s3.dualstack.us-gov-west-1.amazonaws.com": true, "https://s3-accelerate.amazonaws.com": true,
		"https://s3.cn-north-1.amazonaws.com.cn": true, "https://bucket.vpce-1a2b-3c.s3.eu-west-1.vpce.amazonaws.com": true,
		"http://s3.amazonaws.com": false, "https://s3.amazonaws.com.example": false, "https://s3-1.eu-west-1.elb.amazonaws.com": false,
		"https://s3.execute-api.eu-west-1.amazonaws.com": false, "https://ec2-1-2-3-4.compute-1.amazonaws.com": false,
	} {
		if endpoint, err := url.Parse(text); err != nil || clients.TrustsS3(nil, endpoint) != want {
			t.Errorf("%s: want %v (%v)", text, want, err)
		}
	}
}
