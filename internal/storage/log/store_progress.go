package log

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// progressLogInterval is how often recovery logs its progress.
const progressLogInterval = 5 * time.Second

// Progress counts the logs that Open has found in the data directories, and those of them that it
// has opened or given up on.
type Progress struct{ Found, Done atomic.Int64 }

// recoveryProgress tracks the opening of one directory's logs. It logs only after an unclean
// shutdown.
type recoveryProgress struct {
	dir   *dataDir
	logs  int
	began time.Time

	mu struct {
		sync.Mutex
		done       int
		lastLogged time.Time
	}
}

func newRecoveryProgress(d *dataDir, logs int) *recoveryProgress {
	p := &recoveryProgress{dir: d, logs: logs, began: time.Now()}
	p.mu.lastLogged = p.began
	d.store.cfg.Progress.Found.Add(int64(logs))
	if !d.clean {
		d.store.cfg.Logger.Info("checking logs after an unclean stop", "dir", d.path, "logs", logs)
	}
	return p
}

func (p *recoveryProgress) opened(tp ids.TopicPartition) {
	p.dir.store.cfg.Progress.Done.Add(1)
	p.mu.Lock()
	p.mu.done++
	done := p.mu.done
	report := !p.dir.clean && time.Since(p.mu.lastLogged) >= progressLogInterval
	if report {
		p.mu.lastLogged = time.Now()
	}
	p.mu.Unlock()
	if report {
		p.dir.store.cfg.Logger.Info("checking logs", "dir", p.dir.path, "done", done, "of", p.logs, "last", tp.String())
	}
}

func (p *recoveryProgress) end() {
	if !p.dir.clean && p.dir.err() == nil {
		p.dir.store.cfg.Logger.Info("logs checked", "dir", p.dir.path, "logs", p.logs, "took", time.Since(p.began).Round(time.Millisecond))
	}
}
