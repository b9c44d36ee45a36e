package nodecmd

import (
	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/host"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// BucketFlags name the bucket of tiered storage, directly or through a node's configuration.
type BucketFlags struct {
	config                configFlags
	url, endpoint, region string
	opened                *config.Broker // set by Open
}

// Add adds the flags to cmd.
func (f *BucketFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.url, "url", "", "the bucket: s3://BUCKET/PREFIX or file:///PATH; credentials come from AWS_* variables, a profile or a role")
	f.addAccess(cmd)
}

// addAccess adds the flags other than the URL.
func (f *BucketFlags) addAccess(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.endpoint, "endpoint", "", "URL of an S3 server other than AWS; by default AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL")
	cmd.Flags().StringVar(&f.region, "region", "", "region of the bucket")
	f.config.add(cmd)
}

// Open returns the store and its URL. If the store is an io.Closer, the caller closes it.
func (f *BucketFlags) Open(env *command.Env) (_ objstore.Store, url string, _ error) {
	cfg, err := f.load(env, "--url")
	if err != nil {
		return nil, "", err
	}
	store, err := cfg.Remote.Open(host.OpenPatientS3)
	return store, cfg.Remote.URL, err
}

// load returns a configuration that has a bucket. urlFlag is the name of the flag that sets f.url.
func (f *BucketFlags) load(env *command.Env, urlFlag string, given ...settings.Entry) (*config.Broker, error) {
	add := func(flag, name, value string) {
		if value != "" {
			given = append(given, settings.Entry{Name: name, Value: value, Where: flag})
		}
	}
	add(urlFlag, "remote.storage.url", f.url)
	add("--endpoint", "remote.storage.endpoint", f.endpoint)
	add("--region", "remote.storage.region", f.region)
	// No node runs here, so it does not matter where the bucket is in relation to its directories.
	add("this command", "remote.log.storage.system.enable", "false")
	add("this command", "backup.enable", "false")
	if _, set := env.Getenv("MOLDAU_NODE_ID"); !set && f.config.file == "" && !f.config.kafkaEnv {
		add("this command", "node.id", "1") // the only setting without a default
	}
	cfg, err := f.config.load(env, given)
	if err == nil && cfg.Remote.URL == "" {
		return nil, command.Advisedf("no bucket is named; give %s, or --config with a broker's file that sets remote.storage.url", urlFlag)
	}
	f.opened = cfg
	return cfg, err
}

// Borrowing returns what reading the segments of restored topics needs. Open must have succeeded.
func (f *BucketFlags) Borrowing() bucket.Options {
	open := func(url string) (objstore.Store, error) {
		other, err := f.opened.RemoteAt(url)
		if err != nil {
			return nil, err
		}
		return other.Open(host.OpenPatientS3)
	}
	return bucket.Options{Key: f.opened.Backup.Key, Open: open}
}
