package embedded

import (
	"fmt"

	"github.com/moldau/moldau/internal/broker/devbucket"
)

// TieredStorage gives the cluster a bucket, in a directory beside its data, for topics that set
// remote.storage.enable=true. Uploads and retention run every second. With local.retention.ms=1,
// records soon leave the brokers' disks, and consumers get them from the bucket.
//
// A [DataDir] that was once used with this option keeps its bucket without it.
func TieredStorage() Option {
	return Option{func(o *options) error {
		o.tiered = true
		return nil
	}}
}

// prepareBucket sets up tiered storage in the data directory, if it is asked for or was used there.
func (c *Cluster) prepareBucket(o *options, dir string) error {
	o.tiered = o.tiered || devbucket.Exists(dir)
	if !o.tiered {
		return nil
	}
	entries, err := devbucket.Prepare(dir, "TieredStorage")
	if err != nil {
		return fmt.Errorf("TieredStorage: %w", err)
	}
	c.inner.Settings = append(c.inner.Settings, entries...)
	return nil
}
