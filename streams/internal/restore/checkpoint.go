package restore

import (
	"encoding/binary"
	"time"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/state"
)

// Checkpoint says which records of a topic a backend reflects.
type Checkpoint struct {
	TopicID [16]byte
	// Time is when the backend last had all committed records, or was empty. The brokers keep the
	// tombstones that it lacks for at least delete.retention.ms from then.
	Time time.Time
	// Offsets has the next offset of the changelog partition, or of each partition of a global
	// table's topic.
	Offsets []int64
	// Epochs has the epochs of the first Offsets, or of none.
	Epochs []cluster.Epoch
}

// Position returns where to go on in p, for which the checkpoint has its i-th offset.
func (c Checkpoint) Position(i int, p cluster.Partition) cluster.Position {
	return cluster.Position{Partition: p, Offset: c.Offsets[i], Epoch: c.epoch(i)}
}

func (c Checkpoint) epoch(i int) cluster.Epoch {
	if i < len(c.Epochs) {
		return c.Epochs[i]
	}
	return cluster.Epoch{}
}

const (
	// Release 0.2.0 reads version 1, and ignores up to 7 bytes at its end. That is enough for the epoch
	// of a single offset.
	withoutEpochs = 1
	withEpochs    = 2
	offsetsAt     = 1 + 16 + 8
)

// RefreshInterval is how often the Time of an idle backend's checkpoint is renewed.
const RefreshInterval = time.Hour

// Encode returns the checkpoint as docs/develop/format/streams-state.md describes it.
func (c Checkpoint) Encode() []byte {
	data := append(make([]byte, 0, offsetsAt+12*len(c.Offsets)), withEpochs)
	if len(c.Offsets) == 1 {
		data[0] = withoutEpochs
	}
	data = binary.BigEndian.AppendUint64(append(data, c.TopicID[:]...), uint64(c.Time.UnixMilli()))
	for i, offset := range c.Offsets {
		data = binary.BigEndian.AppendUint64(data, uint64(offset))
		data = binary.BigEndian.AppendUint32(data, uint32(c.epoch(i).Number()))
	}
	return data
}

// Load returns the checkpoint of a backend. It has no Offsets if the backend has none, or one of
// an unknown version, or one for another topic than topicID: then the backend is of no use.
func Load(backend state.Backend, topicID [16]byte) (Checkpoint, error) {
	data, err := backend.Checkpoint()
	if c := decode(data); err == nil && c.TopicID == topicID && len(c.Offsets) > 0 {
		return c, nil
	}
	return Checkpoint{TopicID: topicID, Time: time.Now()}, err
}

// decode returns the zero checkpoint for data of an unknown version.
func decode(data []byte) (c Checkpoint) {
	if len(data) < offsetsAt || data[0] != withoutEpochs && data[0] != withEpochs {
		return c
	}
	c.TopicID = [16]byte(data[1:])
	c.Time = time.UnixMilli(int64(binary.BigEndian.Uint64(data[1+16:])))
	entryBytes := 8
	if data[0] == withEpochs || len(data) == offsetsAt+12 {
		entryBytes = 12
	}
	for data = data[offsetsAt:]; len(data) >= entryBytes; data = data[entryBytes:] {
		c.Offsets = append(c.Offsets, int64(binary.BigEndian.Uint64(data)))
		if entryBytes > 8 {
			c.Epochs = append(c.Epochs, cluster.EpochOf(int32(binary.BigEndian.Uint32(data[8:]))))
		}
	}
	return c
}

// followerGrace is the least time that a backend gets to catch up once it has started to, however
// short the retention of tombstones is. With less, a large store would be rebuilt for ever.
const followerGrace = 24 * time.Hour

// Expired reports whether a topic that keeps tombstones for retention may have dropped some that the
// backend lacks. resumed says that the checkpoint is from before the backend began to follow.
func (c Checkpoint) Expired(retention time.Duration, resumed bool) bool {
	if !resumed {
		retention = max(retention, followerGrace)
	}
	return time.Since(c.Time) > retention
}
