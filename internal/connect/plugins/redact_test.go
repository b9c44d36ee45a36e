package plugins

import (
	"testing"
)

func TestSecretsInURLsAreMasked(t *testing.T) {
	var c Connector
	for value, want := range map[string]string{
		"https://h/hook?access_token=s3cret&id=7":          "https://h/hook?access_token=********&id=7",
		"https://h/?a=1&api-key=s3cret&sig=s3cret#top":     "https://h/?a=1&api-key=********&sig=********#top",
		"https://h/?code=s3cret&X-Amz-Signature=s3cret":    "https://h/?code=********&X-Amz-Signature=********",
		"https://s3cret@h/":                                "https://********@h/",
		"pg://me:s3cret@db/x?password=s3cret":              "pg://me:********@db/x?password=********",
		"Server=h;Pwd=s3cret;AccountKey=s3cret":            "Server=h;Pwd=********;AccountKey=********",
		"https://h/?key=${key}&token=${file:/run/s:token}": "https://h/?key=${key}&token=${file:/run/s:token}",
		"pg://me@db/x?allowPublicKeyRetrieval=true":        "pg://me@db/x?allowPublicKeyRetrieval=true",
	} {
		if got := c.Mask("url", value); got != want {
			t.Errorf("%s is shown as %s, want %s", value, got, want)
		}
	}
}
