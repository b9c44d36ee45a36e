package recordcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/kclient"
)

// storageFault explains an error of a fetch that comes from a broker's disk or bucket. It returns ""
// for any other, such as those of a change of leader.
func storageFault(err error) string {
	switch {
	case errors.Is(err, kerr.CorruptMessage):
		return "its records are missing or damaged"
	case errors.Is(err, kerr.KafkaStorageError):
		return "the broker cannot read its disk or the bucket"
	case kclient.IsRemotePending(err), errors.Is(err, context.DeadlineExceeded):
		return "the broker or its bucket does not respond in time"
	}
	return ""
}

// unreadableError describes why a fetch has failed.
func unreadableError(at topicPartition, err error) error {
	text := fmt.Sprintf("partition %d of topic %q cannot be read now (%s)", at.partition, at.topic, admin.ErrorName(err))
	if fault := storageFault(err); fault != "" {
		text += ": " + fault + "; moldau doctor shows the cause"
	}
	return errors.New(text)
}

// warnOfUnreadable warns of a storage fault, once until the partition returns records again.
func (c *consumer) warnOfUnreadable(at topicPartition, err error) {
	if storageFault(err) == "" || c.unreadable[at] {
		return
	}
	if c.unreadable == nil {
		c.unreadable = make(map[topicPartition]bool)
	}
	c.unreadable[at] = true
	c.warn(unreadableError(at, err).Error() + "; retrying")
}
