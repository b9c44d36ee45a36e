package backup

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
)

// A part is a partition that this broker leads, during one attempt.
type part struct {
	coverage
	key         bucket.Partition
	partition   *partition.Partition
	log         *log.Log
	epoch       ids.LeaderEpoch
	truncations uint64
	holding     *holding // nil if it is omitted

	// remote and start are read before the gate closes, and end is the cut.
	remote     metadata.RemoteLog
	start, end ids.Offset
	lastEpoch  ids.LeaderEpoch // of the offset before end
}

// listParts returns the partitions that this broker leads, without their holdings.
func (a *agent) listParts(img *metadata.Image) (parts []*part, err error) {
	for t := range img.Topics() {
		covered := a.cfg.coverage(img, t)
		if covered.omitted == "" && !isListed(img, t.ID) {
			return nil, voidf("topic %q was created during the attempt", t.Name)
		}
		for i := range t.Partitions {
			if t.Partitions[i].Leader != a.cfg.Node {
				continue
			}
			p, err := a.openPart(bucket.Partition{Topic: t.ID, Number: int32(i)}, covered)
			if err == nil {
				parts = append(parts, p)
			} else if covered.omitted == "" {
				return nil, voidf("partition %s-%d: %v", t.Name, i, err)
			}
		}
	}
	return parts, nil
}

func (a *agent) openPart(key bucket.Partition, covered coverage) (*part, error) {
	replica, err := a.cfg.Partition(key.Topic, key.Number)
	if err != nil {
		return nil, err
	}
	l, epoch, serves := replica.Uploadable()
	switch {
	case !serves:
		return nil, errors.New("its leader does not serve it: it has just changed, is offline, or waits for the bucket; see moldau doctor")
	case covered.omitted == "" && covered.area != bucket.Tiered && l.StartOffset() < l.LocalStartOffset():
		return nil, errors.New("it is no longer tiered, but still has records that are only in the bucket")
	}
	return &part{coverage: covered, key: key, partition: replica, log: l, epoch: epoch, truncations: l.Changes().Truncations}, nil
}

// remoteLog returns the committed remote log, which is detached if there is none.
func (p *part) remoteLog() metadata.RemoteLog {
	if r, ok := p.partition.Remote(); ok {
		return r
	}
	return metadata.RemoteLog{Detached: true}
}

// check returns an error unless the log is the one that the attempt began with, apart from appends,
// deletions and compaction.
func (p *part) check() error {
	l, epoch, serves := p.partition.Uploadable()
	if !serves || l != p.log || epoch != p.epoch || l.Changes().Truncations != p.truncations {
		return voidf("partition %s was moved or deleted, or has got another leader, during the attempt", p.log.TopicPartition())
	}
	return nil
}

// explain returns the error for a failure of the work on the partition, or nil for none.
func (p *part) explain(err error) error {
	if err == nil {
		return nil
	}
	if changed := p.check(); changed != nil {
		return changed
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		err = voidf("records left the disk before they were uploaded: %v", err)
	}
	return fmt.Errorf("partition %s: %w", p.log.TopicPartition(), err)
}

// isCompacted reports whether the cleaner may have removed records from the log.
func (p *part) isCompacted() bool { return p.log.Config().CompactPolicy || p.log.CleanedOffset() > 0 }

// continues reports whether the log has the history in which the offset before end has the given epoch.
func (p *part) continues(end ids.Offset, last ids.LeaderEpoch) bool {
	return end <= p.log.EndOffset() && end > p.log.StartOffset() && p.log.EpochAt(end-1) == last
}

// bytesBetween returns the size of the local batches of the offsets [from, to), as of about now.
func (p *part) bytesBetween(from, to ids.Offset) (int64, error) {
	if from >= to {
		return 0, nil
	}
	beyond, err := p.log.BytesFrom(to) // first, so that an append cannot make the difference negative
	if err != nil {
		return 0, err
	}
	all, err := p.log.BytesFrom(from)
	return max(0, all-beyond), err
}
