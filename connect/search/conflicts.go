package search

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
)

// A doubt is a record that the server has ignored, because its document has a higher offset as its
// version. That is right if the partition's record at that offset is for the same document, as when
// records are written again after a restart. Otherwise the version is from another partition or topic,
// and the record would be lost. So the task commits no offset beyond a doubt until it has seen that
// later record, and fails once it is clear that there is none.
type doubt struct {
	target target
	later  connect.Origin // where the document's version must be from
}

// doubtsMax bounds the doubts of a task. Only a replay gets there: a wrong version stops it long before.
const doubtsMax = 100_000

var currentVersion = regexp.MustCompile(`current version \[(\d+)\]`)

// noteConflict records a doubt about an action that the server has ignored.
func (s *sink) noteConflict(a action, origin connect.Origin, reason string) {
	match := currentVersion.FindStringSubmatch(reason)
	if match == nil || !s.offsetVersions() || len(s.doubts) >= doubtsMax {
		return
	}
	version, err := strconv.ParseInt(match[1], 10, 64)
	d := doubt{target: a.target, later: connect.Origin{TopicPartition: origin.TopicPartition, Offset: version}}
	if _, known := s.doubts[d]; err == nil && version > origin.Offset && !known {
		s.doubts[d] = origin.Offset
	}
}

// offsetVersions reports whether the versions of documents with keys are offsets.
func (s *sink) offsetVersions() bool {
	return s.task.Config["external.version.header"] == "" && s.task.Config.Bool(versionsSetting)
}

// clearDoubts removes the doubts that the records of a Put explain.
func (s *sink) clearDoubts(records []connect.Record) {
	for _, d := range s.explained {
		delete(s.doubts, d)
	}
	for i := range records {
		s.next[records[i].Origin.TopicPartition] = records[i].Origin.Offset + 1
	}
}

// Flush fails if a doubt cannot be cleared any more.
func (s *sink) Flush(ctx context.Context) error {
	if len(s.doubts) == 0 {
		return nil
	}
	topics := map[string]bool{}
	for d := range s.doubts {
		topics[d.later.Topic] = true
	}
	ends := s.endOffsets(ctx, slices.Collect(maps.Keys(topics)))
	for d, offset := range s.doubts {
		end, known := ends[d.later.TopicPartition]
		if d.later.Offset < s.next[d.later.TopicPartition] || known && d.later.Offset >= end {
			return d.confirmed(offset)
		}
	}
	return nil
}

// confirmed returns the error for the record at an offset.
func (d doubt) confirmed(offset int64) error {
	return fmt.Errorf("topic %q, partition %d, offset %d: index %q ignores the record, "+
		"because document %.100q has the version %d, which is no offset of its key in this partition; "+
		"the key has moved to another partition, another topic or program writes the same ID, or the topic was created anew; "+
		"write to a new index, order the records by external.version.header, or set %s=false",
		d.later.Topic, d.later.Partition, offset, d.target.Index, d.target.ID, d.later.Offset, versionsSetting)
}

func (s *sink) Held() map[connect.TopicPartition]int64 {
	held := map[connect.TopicPartition]int64{}
	for d, offset := range s.doubts {
		if first, ok := held[d.later.TopicPartition]; !ok || offset < first {
			held[d.later.TopicPartition] = offset
		}
	}
	return held
}

// listEndOffsets returns the ends of the partitions that it can find out about. The next Flush asks again.
func (s *sink) listEndOffsets(ctx context.Context, topics []string) map[connect.TopicPartition]int64 {
	if len(s.task.ClientOptions) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var listed kadm.ListedOffsets
	client, err := kgo.NewClient(s.task.ClientOptions...)
	if err == nil {
		defer client.Close()
		listed, err = kadm.NewClient(client).ListEndOffsets(ctx, topics...)
	}
	if err = cmp.Or(err, listed.Error()); err != nil {
		s.task.Logger.Warn("cannot list end offsets to check the records that the server has ignored; their offsets are not committed meanwhile", "err", err)
	}
	ends := map[connect.TopicPartition]int64{}
	listed.Each(func(o kadm.ListedOffset) {
		if o.Err == nil {
			ends[connect.TopicPartition{Topic: o.Topic, Partition: o.Partition}] = o.Offset
		}
	})
	return ends
}
