package partition

import (
	"cmp"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/remoteread"
)

// RemoteAccess is how a request reaches the records that are only in the bucket. With the zero
// value it gets an error for them.
type RemoteAccess struct {
	Reader    *remoteread.Reader
	Principal string // who is charged for the downloads
}

// ErrRemoteNeeded is the error of a request without a RemoteAccess that needs the bucket.
var ErrRemoteNeeded = fmt.Errorf("the records are in remote storage: %w", kerr.KafkaStorageError)

// remoteSource is a partition as a remoteread.Source. Its methods must be called without mu.
type remoteSource struct{ p *Partition }

func (s remoteSource) RemoteLog() remoteread.Log {
	s.p.mu.RLock() // so that the start offset belongs to the same state of the remote log
	defer s.p.mu.RUnlock()
	remote, _ := s.p.Remote()
	tp := s.p.TopicPartition()
	return remoteread.Log{
		Partition: bucket.Partition{Topic: s.p.id, Number: tp.Partition},
		Name:      tp,
		Manifest:  bucket.ObjectID(remote.Manifest),
		Start:     s.p.Log().StartOffset(),
		End:       remote.ServedEnd(),
		Unchecked: remote.Held,
	}
}

func (s remoteSource) Wake() { s.p.consumerWatchers.wake() }

// onlyRemote reports whether an offset is retained, but not on this replica's disk.
func (p *Partition) onlyRemote(o ids.Offset) bool {
	l := p.Log()
	return o < l.LocalStartOffset() && o >= l.StartOffset()
}

// isStale reports whether a consumer must read an offset from the bucket although it is on this replica's
// disk; see Log.StaleBelow. Offsets whose objects are lost are served from the disk, which may have
// their only copy. The replica then keeps its segments, so the consumer finds the tombstones there.
func (p *Partition) isStale(o ids.Offset) bool {
	l := p.Log()
	if o >= l.StaleBelow() || o < l.StartOffset() {
		return false
	}
	r, _ := p.Remote()
	return o < r.LostBase || o >= r.LostEnd
}

// bound returns the offset below which a request may read.
func (req *FetchRequest) bound(res *FetchResult) ids.Offset {
	end := res.HighWatermark
	if req.ReadCommitted {
		end = res.LastStable
	}
	return min(cmp.Or(req.Until, math.MaxInt64), end)
}

// readRemote completes the result of a read whose offset is stale or only in the bucket. It runs
// without mu: those records are committed, so no change of leader can affect them.
func (p *Partition) readRemote(req *FetchRequest, res *FetchResult) error {
	if req.Remote.Reader == nil {
		return ErrRemoteNeeded
	}
	localStart := max(p.Log().LocalStartOffset(), p.Log().StaleBelow())
	remote, err := req.Remote.Reader.Read(&remoteread.Request{
		Source:     remoteSource{p},
		Principal:  req.Remote.Principal,
		From:       req.From,
		Bound:      req.bound(res),
		LocalStart: localStart,
		MaxBytes:   req.MaxBytes,
		AtLeastOne: req.AtLeastOne,
		Committed:  req.ReadCommitted,
	})
	res.Slice = remote.Slice
	for _, t := range remote.Aborted {
		res.Aborted = append(res.Aborted, log.AbortedTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
	}
	res.Pending = remote.Pending
	if res.Slice.Len() > 0 && res.Slice.NextOffset() >= localStart && !res.Slice.HasRecords() {
		p.preferLocalRecords(req, res)
	}
	return err
}

// preferLocalRecords replaces a result that has only the empty batches at the end of the remote
// records with the local batches that follow, if there are any. See Log.ReadRecords.
func (p *Partition) preferLocalRecords(req *FetchRequest, res *FetchResult) {
	rest := *req
	rest.From = res.Slice.NextOffset()
	rest.LastFetchedEpoch = ids.NoLeaderEpoch
	if local, err := p.readLocal(&rest); err == nil && local.Slice.Len() > 0 {
		res.Slice.Release()
		*res = local
	}
}
