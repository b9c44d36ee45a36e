package handler

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/server"
)

// A partition whose records are being downloaded from the bucket is pending. It never delays a
// response that has records, and its download goes on after the response. A fetch that has nothing
// else waits for at least remote.fetch.max.wait.ms.

// errDownloading is for a pending partition in an empty response to a fetch that has no minimum size.
var errDownloading = fmt.Errorf("the records are being downloaded from remote storage: %w", kerr.OffsetNotAvailable)

// remoteAccess returns the access to the bucket for a request.
func (h *Handlers) remoteAccess(x *server.Exchange) partition.RemoteAccess {
	return partition.RemoteAccess{Reader: h.RemoteReader, Principal: x.Conn.Identity().Principal.Name}
}

// awaitsRemote reports whether the response would have no records, although some are being downloaded.
func (c *fetchCall) awaitsRemote() bool { return c.pending && c.bytes == 0 }

// waitLeft returns how much longer a fetch may wait that began to at the given time.
func (c *fetchCall) waitLeft(began time.Time, wait time.Duration) time.Duration {
	if c.awaitsRemote() {
		wait = max(wait, c.h.Config().Remote.FetchMaxWait)
	}
	return wait - time.Since(began)
}

// failPending gives the pending partitions a retriable error if the client could misread the response.
// A consumer waits for min.bytes, and simply fetches again. A tool that asks for whatever is there
// takes an empty response below the high watermark for offsets that compaction has removed.
func (c *fetchCall) failPending() {
	if c.minBytes > 0 || !c.awaitsRemote() {
		return
	}
	for i := range c.results {
		if r := &c.results[i]; r.res.Pending && r.err == nil {
			r.err = errDownloading
		}
	}
}
