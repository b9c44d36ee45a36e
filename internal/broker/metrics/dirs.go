package metrics

import (
	"math"
	"path/filepath"

	"github.com/moldau/moldau/internal/kafka/balance"
)

// WatchDirs adds the growth of the data directories, and the moves between them.
func (r *Registry) WatchDirs(reports func() []balance.DirReport) {
	labels := map[string]string{} // by absolute path; they match those of WatchStore
	for _, dir := range r.cfg.LogDirs {
		if path, err := filepath.Abs(dir); err == nil {
			labels[path] = label(filepath.Clean(dir))
		}
	}
	r.watch("disk_growth", func(s *samples) {
		for _, d := range reports() {
			growth, fullIn := 0.0, math.Inf(1)
			if d.Forecast != nil {
				growth = d.Forecast.BytesPerSecond
				if d.Forecast.Firm {
					fullIn = *d.Forecast.FullInSeconds
				}
			}
			dir := labels[d.Dir]
			s.add(dirGrowth, growth, dir)
			s.add(dirFullIn, fullIn, dir)
			s.add(dirMoves, float64(len(d.Moves)), dir)
			s.add(dirStuck, oneIf(d.Stuck != ""), dir)
		}
	})
}
