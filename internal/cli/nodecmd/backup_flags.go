package nodecmd

import (
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/host"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// backupCacheBytes bounds the manifests, pages and indexes that a command keeps in memory.
const backupCacheBytes = 16 << 20

// BackupFlags name a backup and its key, directly or through a node's configuration.
type BackupFlags struct {
	bucket  BucketFlags
	keyFile string
}

// Add adds the flags to cmd.
func (f *BackupFlags) Add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.bucket.url, "from", "", "read this bucket instead of asking a cluster: s3://BUCKET/PREFIX or file:///PATH")
	cmd.Flags().StringVar(&f.keyFile, "key-file", "", "the backup's key; by default backup.key.file of --config")
	_ = cmd.MarkFlagFilename("key-file")
	f.bucket.addAccess(cmd)
}

// Given reports whether cmd has any of the flags.
func (f *BackupFlags) Given(cmd *cobra.Command) bool {
	return slices.ContainsFunc([]string{"from", "key-file", "endpoint", "region", "config", "kafka-env", "override"}, cmd.Flags().Changed)
}

// With opens the bucket for the duration of use.
func (f *BackupFlags) With(env *command.Env, use func(b *bucket.Bucket, url string) error) error {
	var given []settings.Entry
	if f.keyFile != "" {
		given = append(given, settings.Entry{Name: "backup.key.file", Value: f.keyFile, Where: "--key-file"})
	}
	cfg, err := f.bucket.load(env, "--from", given...)
	if err != nil {
		return err
	}
	store, err := cfg.Remote.Open(host.OpenPatientS3)
	if err != nil {
		return err
	}
	if closer, ok := store.(io.Closer); ok {
		defer closer.Close()
	}
	options := f.bucket.Borrowing()
	options.CacheBytes = backupCacheBytes
	return use(bucket.NewWithOptions(store, options), cfg.Remote.URL)
}
