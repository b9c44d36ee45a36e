package task

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// targets keeps the ids of the topics that a source has written to. Its offsets say that records were
// sent, which means nothing once their topic is deleted.
type targets struct {
	s     *source
	marks map[connect.TopicPartition]store.Mark
	// resumed says that the source had offsets when it was opened.
	resumed bool
	// wasReset is [connect.SourceTask.WasReset].
	wasReset bool
}

// openTargets checks the topics of earlier attempts. One that is only deleted may be obsolete, so it
// is judged when it comes back, as it does if the source writes to it.
func openTargets(s *source, resumed bool) (_ *targets, err error) {
	t := &targets{s: s, resumed: resumed}
	if t.marks, err = s.Marks.Read(s.ctx); err != nil {
		return nil, err
	}
	if t.wasReset, err = s.Marks.WasReset(s.ctx); err != nil {
		return nil, err
	}
	var names []string
	for key := range t.marks {
		names = append(names, key.Topic)
	}
	found, err := DescribeTopics(s.ctx, s.client, names)
	if err != nil {
		s.Logger.Warn("cannot check the topics that the source has written to; each is checked at its next record", "err", err)
		return t, nil
	}
	for _, name := range names {
		if topic, exists := found[name]; exists {
			err = t.use(name, topic)
		} else if resumed {
			s.watch.note(name, topic)
		} else {
			err = t.store(name, nil)
		}
		if err != nil {
			return nil, err
		}
	}
	return t, nil
}

// use is called before records are written to a topic.
func (t *targets) use(name string, topic connect.TopicInfo) error {
	old, known := t.marks[store.TopicKey(name)]
	if known && t.resumed && old.TopicID != topic.ID && old.TopicID != "" && topic.ID != "" {
		gap := fmt.Sprintf("topic %q was deleted and created again, so it lacks the records that the source has sent before", name)
		if !t.s.acceptsGaps() {
			return fmt.Errorf("%s\nTo send all records again, %s\nTo go on without them, set %s=warn\n"+
				"For change capture, the latter keeps the changes of other tables; then fill the topic with: moldau connect snapshot %s TABLE",
				gap, OffsetsAdvice(t.s.Connector.Name, "--reset"), plugins.MissedRecordsSetting, prose.ShellWord(t.s.Connector.Name))
		}
		t.s.notice(gap, 0)
	}
	if !known && !t.resumed && !t.wasReset && t.s.snapshots.plugin != nil {
		t.noticeRecords(name)
	}
	t.s.watch.note(name, topic)
	if known && old.TopicID == topic.ID && (old.Partitions == topic.Partitions || !t.usesAddedPartitions()) {
		return nil
	}
	return t.store(name, &store.Mark{TopicID: topic.ID, Partitions: topic.Partitions})
}

// noticeRecords tells users if a new capture writes to a topic that has had records. They may be those of
// another shard, so nothing is removed.
func (t *targets) noticeRecords(name string) {
	ctx, cancel := context.WithTimeout(t.s.ctx, brokerTimeout)
	defer cancel()
	ends, err := kadm.NewClient(t.s.client).ListEndOffsets(ctx, name)
	if err != nil {
		t.s.Logger.Warn("cannot check whether a topic has records", "topic", name, "err", err)
	}
	for _, end := range ends[name] {
		if end.Offset > 0 {
			t.s.notice(fmt.Sprintf("topic %q already has records; if an earlier capture of the same table wrote them, "+
				"a copy may keep rows that were deleted since, which moldau connect verify finds", name), 0)
			return
		}
	}
}

func (t *targets) usesAddedPartitions() bool {
	return t.s.Connector.Config.Bool(plugins.AddedPartitionsSetting)
}

// pinKeys keeps the keys of a table's topic in their partitions, so that each row's changes stay in order.
func (t *targets) pinKeys(to *topic) {
	if t.s.snapshots.plugin == nil || t.usesAddedPartitions() {
		return
	}
	pinned := t.marks[store.TopicKey(to.name)].Partitions
	to.keyPartitions = pinned
	to.noticeUnused = sync.OnceFunc(func() {
		t.s.notice(fmt.Sprintf("partitions were added to topic %q, and the source keeps to its first %d, so that each row's changes stay in order; "+
			"to use them all, wait until its readers have caught up, and set %s=true", to.name, pinned, plugins.AddedPartitionsSetting), 0)
	})
}

func (t *targets) store(name string, mark *store.Mark) error {
	key := store.TopicKey(name)
	if err := t.s.Marks.Write(t.s.ctx, map[connect.TopicPartition]*store.Mark{key: mark}); err != nil {
		return err
	}
	if delete(t.marks, key); mark != nil {
		t.marks[key] = *mark
	}
	return nil
}
