package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/storage/objstore"
)

const tieredNode = "node.id=1\nlog.dirs=/data/a,/data/b\nremote.log.storage.system.enable=true\n"

func TestRemoteDefaults(t *testing.T) {
	b := newBroker(t, properties(t, tieredNode+"remote.storage.url=file:///mnt/my%20bucket/"))
	want := Remote{
		Enabled:             true,
		URL:                 "file:///mnt/my%20bucket/",
		TaskInterval:        30 * time.Second,
		Copiers:             10,
		Grace:               10 * time.Minute,
		CopyBytesPerSecond:  -1,
		FetchBytesPerSecond: -1,
		FetchMaxWait:        500 * time.Millisecond,
		ListOffsetsTimeout:  30 * time.Second,
		CacheBytes:          10 << 30,
		IndexCacheBytes:     64 << 20,
		dir:                 filepath.FromSlash("/mnt/my bucket"),
	}
	if b.Remote != want || len(b.Warnings)+len(b.WithoutEffect) > 0 {
		t.Errorf("%+v\nwant %+v\nwarnings %q, without effect %q", b.Remote, want, b.Warnings, b.WithoutEffect)
	}
	store, err := b.Remote.Open(nil)
	if _, ok := store.(*objstore.Directory); !ok {
		t.Errorf("opened %T: %v", store, err)
	}
	if store, err := newBroker(t, properties(t, "node.id=1")).Remote.Open(nil); err == nil {
		t.Errorf("opened %T without a URL", store)
	}
}

func TestRemoteS3(t *testing.T) {
	b := newBroker(t, properties(t, tieredNode+`remote.storage.url=s3://logs/prod/eu
remote.storage.endpoint=http://127.0.0.1:1
remote.storage.region=eu-west-1
remote.storage.path.style=false
remote.storage.access.key.id=key
remote.storage.secret.access.key=hidden1
remote.storage.session.token=hidden2
remote.storage.sse=aws:kms
remote.storage.sse.kms.key.id=kms`))
	want := RemoteS3{
		Bucket:       "logs",
		Prefix:       "prod/eu",
		Endpoint:     "http://127.0.0.1:1",
		Region:       "eu-west-1",
		AccessKey:    "key",
		SecretKey:    "hidden1",
		SessionToken: "hidden2",
		Encryption:   "aws:kms",
		KMSKey:       "kms",
	}
	if b.Remote.s3 != want {
		t.Errorf("%+v\nwant %+v", b.Remote.s3, want)
	}
	if _, err := b.Remote.Open(nil); !strings.Contains(fmt.Sprint(err), "has no S3 client") {
		t.Errorf("without an opener: %v", err)
	}
	for _, d := range b.DescribeBroker() {
		for _, s := range append(d.Synonyms, Synonym{Value: d.Value}) {
			if s.Value != nil && strings.Contains(*s.Value, "hidden") {
				t.Errorf("%s is described as %s", d.Name, *s.Value)
			}
		}
	}
}

func TestRemoteBadInput(t *testing.T) {
	const (
		url  = "remote.storage.url="
		s3   = url + "s3://logs/prod\n"
		file = url + "file:///mnt/bucket\n"
	)
	for lines, want := range map[string]string{
		"rsm.config.storage.s3.bucket.name=logs":              "set remote.storage.url to s3://BUCKET/PREFIX",
		url + "logs":                                          "it must be s3://BUCKET/PREFIX or file:///PATH",
		url + "/mnt/bucket":                                   "or file:///PATH",
		url + "gs://logs":                                     "also set remote.storage.endpoint",
		url + "https://logs.s3.amazonaws.com/?sig=hidden":     "belongs in remote.storage.endpoint",
		url + "s3://127.0.0.1:9000/logs":                      "belongs in remote.storage.endpoint",
		url + "s3://key:hidden@logs/prod":                     "without credentials",
		url + "s3://key:hidden/more@logs/prod":                "without credentials",
		url + "s3://logs?secret=hidden":                       "without credentials or parameters",
		url + "file://mnt/bucket":                             "three slashes",
		url + "file://key:hidden@/mnt":                        "three slashes",
		url + "file:///":                                      "three slashes",
		url + "file:///mnt/a#1":                               "%23",
		url + "file:///data/b/bucket":                         "overlaps the data directory",
		url + "file:///data":                                  "overlaps the data directory",
		url + "file:///mnt/../data/a":                         "overlaps the data directory",
		file + "metadata.log.dir=/mnt/bucket/meta":            "overlaps the data directory",
		file + "remote.log.cache.dir=/data/a/cache":           "remote.log.cache.dir: /data/a/cache overlaps the data directory",
		file + "remote.log.cache.dir=/":                       "overlaps the data directory",
		file + "remote.log.cache.dir=/mnt":                    "overlaps the directory of remote.storage.url",
		file + "remote.storage.sse=AES256":                    "would not be encrypted",
		file + "remote.log.delete.grace.ms=99":                "at least 100",
		s3 + "remote.storage.endpoint=http://key:hidden@host": "without a user",
		s3 + "remote.storage.access.key.id=key":               "it needs remote.storage.secret.access.key",
		s3 + "remote.storage.secret.access.key=hidden":        "remote.storage.access.key.id: it must be set",
		s3 + "remote.storage.sse=kms":                         "one of AES256, aws:kms",
		s3 + "remote.storage.regoin=eu-west-1":                "did you mean remote.storage.region",
	} {
		_, err := New(properties(t, tieredNode+lines))
		if text := fmt.Sprint(err); !strings.Contains(text, want) || strings.Contains(text, "hidden") {
			t.Errorf("%s\n got %v\nwant %s, and no secret", lines, err, want)
		}
	}
}

func TestRemoteDirectoryThroughLink(t *testing.T) {
	data, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(data, link); err != nil {
		t.Fatal(err)
	}
	if !overlap(filepath.Join(link, "not", "created"), data) {
		t.Error("a link hides that a directory is inside another")
	}
	if overlap(data+"-bucket", data) {
		t.Error("a directory overlaps its neighbor")
	}
}

func TestRemoteNeedsBothSettings(t *testing.T) {
	const url = "node.id=1\nremote.storage.url=s3://logs\n"
	if _, err := New(properties(t, url)); !strings.Contains(fmt.Sprint(err), "without remote.log.storage.system.enable=true") {
		t.Errorf("a URL alone: %v", err)
	}
	if newBroker(t, properties(t, url+"remote.log.storage.system.enable=false")).Remote.Enabled {
		t.Error("tiered storage is on although it was turned off")
	}
	controller := newBroker(t, properties(t, tieredNode+
		"process.roles=controller\nlisteners=CONTROLLER://127.0.0.1:9093\ncontroller.listener.names=CONTROLLER"))
	if controller.Remote.Enabled {
		t.Error("a controller-only node has a bucket")
	}
	if err := NewSchema(func() *Broker { return controller }).ValidateTiering("t", nil, nil, configs("remote.storage.enable=true")); err != nil {
		t.Errorf("a controller without a URL rejects a tiered topic: %v", err)
	}
}

// Earlier releases accepted any value for Kafka's settings, which had no effect.
func TestRemoteSettingsOfEarlierReleases(t *testing.T) {
	b := newBroker(t, properties(t, `node.id=1
log.dirs=/data
remote.log.manager.copier.thread.pool.size=-1
remote.log.manager.task.interval.ms=soon
remote.log.storage.manager.class.name=com.example.Plugin
rsm.config.chunk.size=4194304`))
	if b.Remote.Copiers != 10 || b.Remote.TaskInterval != 30*time.Second || len(b.Warnings) != 2 {
		t.Errorf("%+v, warnings %q", b.Remote, b.Warnings)
	}
	if want := []string{"remote.log.storage.manager.class.name", "rsm.config.chunk.size"}; !slices.Equal(b.WithoutEffect, want) {
		t.Errorf("without effect: %q", b.WithoutEffect)
	}
}

func TestRemoteRatesAreDynamic(t *testing.T) {
	b := newBroker(t, properties(t, "node.id=1\nremote.log.manager.copy.max.bytes.per.second=1MiB"))
	if r := b.Remote; r.CopyBytesPerSecond != 1<<20 || r.FetchBytesPerSecond != -1 {
		t.Errorf("%+v", r)
	}
	set := configs("remote.log.manager.copy.max.bytes.per.second=" + forever + " remote.log.manager.fetch.max.bytes.per.second=7")
	if err := NewSchema(func() *Broker { return b }).ValidateBroker(true, set, new(int)); err != nil {
		t.Error(err)
	}
	if r := b.With(Dynamic{ClusterDefault: set}).Remote; r.CopyBytesPerSecond != -1 || r.FetchBytesPerSecond != 7 {
		t.Errorf("%+v", r)
	}
}
