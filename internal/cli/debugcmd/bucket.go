package debugcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// bucketCacheBytes bounds the manifests, pages and indexes that a command keeps in memory.
const bucketCacheBytes = 16 << 20

// BucketFlags are the flags that name a bucket. They can be added to several commands.
type BucketFlags interface {
	Add(*cobra.Command)
	// Open returns the store and its URL. If the store is an io.Closer, the caller closes it.
	Open(*command.Env) (_ objstore.Store, url string, _ error)
	// Borrowing returns what reading the segments of restored topics needs, after Open.
	Borrowing() bucket.Options
}

func newBucketCommand(env *command.Env, flags BucketFlags) *cobra.Command {
	c := &bucketCommands{env: env, flags: flags}
	cmd := command.Group("bucket", "Inspect the bucket of tiered storage, without a broker", c.list(), c.segments(), c.find(), c.cat(), c.verify())
	cmd.Long = `Inspect the bucket of tiered storage, without a broker. Name it with --url, or with a broker's --config.

These commands only read, and need s3:GetObject and s3:ListBucket. They see each partition as of its newest
commit in the bucket, so records that are not uploaded yet are absent. A TOPIC is a name or a topic id.`
	return cmd
}

// bucketCommands builds the subcommands of moldau debug bucket.
type bucketCommands struct {
	env   *command.Env
	flags BucketFlags
}

// A bucketReader is an open bucket.
type bucketReader struct {
	*bucket.Bucket
	ctx context.Context
	env *command.Env
	url string
}

// runs makes cmd open the bucket and call run.
func (c *bucketCommands) runs(cmd *cobra.Command, run func(r *bucketReader, args []string) error) *cobra.Command {
	c.flags.Add(cmd)
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.RunE = command.Run(func(cmd *cobra.Command, args []string) error {
		store, url, err := c.flags.Open(c.env)
		if err != nil {
			return err
		}
		if closer, ok := store.(io.Closer); ok {
			defer closer.Close()
		}
		options := c.flags.Borrowing()
		options.CacheBytes = bucketCacheBytes
		err = run(&bucketReader{Bucket: bucket.NewWithOptions(store, options), ctx: cmd.Context(), env: c.env, url: url}, args)
		switch {
		case err != nil && cmd.Context().Err() != nil:
			return command.ErrInterrupted
		case errors.Is(err, fs.ErrNotExist):
			return fmt.Errorf("%w\na running cluster may have just replaced or deleted that; if it is missing in a second run too, restore it, and check the bucket's lifecycle rules", err)
		}
		return err
	})
	return cmd
}
