package admin

import (
	"fmt"

	"github.com/moldau/moldau/internal/base/prose"
)

// DeletedWarning says how many letters were deleted from the dead-letter topic without having been
// redriven, or is nil. They cannot be told from other records that the topic had.
func (d *DeadLetters) DeletedWarning() error {
	var deleted int64
	for _, r := range d.ranges {
		deleted += r.Start
	}
	for id := range d.redriven {
		if id.offset < d.ranges[TopicPartition{Topic: d.queue.DeadLetterTopic, Partition: id.partition}].Start {
			deleted--
		}
	}
	if deleted == 0 {
		return nil
	}
	return fmt.Errorf("retention or a trim has deleted %s from dead-letter topic %q that were not redriven; to keep letters, run moldau topic alter %s -c retention.ms=-1",
		prose.Count(int(deleted), "record"), d.queue.DeadLetterTopic, prose.ShellWord(d.queue.DeadLetterTopic))
}
