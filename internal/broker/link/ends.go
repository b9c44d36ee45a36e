package link

import (
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// recordEnds stores where the copy of each partition ends. leaders is by partition.
func recordEnds(next *metadata.LinkedTopic, leaders []*progress) {
	now := time.Now().UnixMilli()
	for i, leader := range leaders {
		p := &next.Partitions[i]
		p.End = leader.End
		p.Own = leader.End
		p.StableEnd = leader.StableEnd
		p.Aborted = leader.OpenTxns
		p.SourceEnd = leader.Source.SourceEnd
		p.ContactMs = 0
		if leader.Source.ContactMs >= 0 {
			p.ContactMs = now - leader.Source.ContactMs
		}
	}
}

// previewEnds returns the report that a topic would get if its copy ended now.
func previewEnds(t *metadata.Topic, leaders []*progress) linkapi.EndedTopic {
	next := t.NextLink()
	recordEnds(next, leaders)
	return endedTopic(t.Name, next)
}

func endedTopic(name string, link *metadata.LinkedTopic) linkapi.EndedTopic {
	out := linkapi.EndedTopic{Name: name}
	for i, p := range link.Partitions {
		ended := linkapi.EndedPartition{
			Partition: int32(i),
			End:       int64(p.End),
			SourceEnd: int64(p.SourceEnd),
			Aborted:   p.Aborted,
			StableEnd: int64(p.StableEnd),
		}
		if p.ContactMs != 0 {
			ended.Contact = time.UnixMilli(p.ContactMs).UTC()
		}
		out.Partitions = append(out.Partitions, ended)
	}
	return out
}
