package broker

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

// startRemoteReader creates the reader of tiered records. It empties the cache, so the data
// directories must be locked by now.
func (b *brokerRole) startRemoteReader() {
	reader := remoteread.New(remoteread.Config{
		Bucket:         b.remote.bucket,
		FS:             b.disks.FS, // not watched: a slow cache must not count as a stalled data directory
		Dir:            b.remoteCacheDir(),
		CacheBytes:     b.cfg.Remote.CacheBytes,
		BytesPerSecond: func() int64 { return b.current.Load().Remote.FetchBytesPerSecond },
		CheckOwner:     b.remote.recheckOwner,
		OnLoss:         b.remote.tasks.SuspectLoss,
		Logger:         b.deps.Logger,
	})
	b.remote.reader = reader
	b.onStop(func(context.Context) error { reader.Stop(); return nil })
}

// remoteCacheDir returns a directory that holds nothing but the cache: one below
// remote.log.cache.dir, or else one in the first data directory that is online.
func (b *brokerRole) remoteCacheDir() string {
	if dir := b.cfg.Remote.CacheDir; dir != "" {
		return filepath.Join(dir, fmt.Sprintf("moldau-cache-%d", b.cfg.NodeID))
	}
	dirs := b.store.Dirs()
	online := slices.IndexFunc(dirs, func(d log.DirInfo) bool { return d.Err == nil })
	return filepath.Join(dirs[max(online, 0)].Path, log.RemoteCacheDir)
}
