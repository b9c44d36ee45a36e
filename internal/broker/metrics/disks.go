package metrics

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// WatchSyncs adds the durations of syncs. It must be called before the disks are used.
func (r *Registry) WatchSyncs(disks *vfs.Watch) {
	durations := r.histograms(syncDuration, diskBuckets)
	disks.TimeSyncs(func(dir string) func(time.Duration) {
		h := durations.WithLabelValues(label(dir))
		return func(d time.Duration) { h.Observe(d.Seconds()) }
	})
}

// WatchStore adds the data directories.
func (r *Registry) WatchStore(store *log.Store) {
	r.watch("disks", func(s *samples) {
		s.add(setAside, float64(len(store.Aside())))
		s.add(deletedBytes, float64(store.RetainedBytes()))
		dirs := store.Dirs()
		if !slices.ContainsFunc(dirs, func(d log.DirInfo) bool { return d.Path == r.cfg.MetadataLogDir }) {
			dirs = append(dirs, log.DirInfo{Path: r.cfg.MetadataLogDir, Err: store.MetadataErr()})
		}
		for _, d := range dirs {
			dir := label(d.Path)
			s.add(dirOffline, oneIf(d.Err != nil), dir)
			s.add(dirFull, oneIf(d.Full), dir)
			if d.Err != nil {
				continue
			}
			if total, available := store.Volume(d.Path); total >= 0 {
				s.add(dirSize, float64(total), dir)
				s.add(dirAvailable, float64(available), dir)
			}
		}
	})
}
