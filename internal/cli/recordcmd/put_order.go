package recordcmd

import (
	"fmt"

	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/client/admin/records"
)

// orderCheck warns once if the input has the records of a partition in another order than they had.
type orderCheck struct {
	warn   func(string)
	last   map[admin.TopicPartition]int64 // offsets
	warned bool
}

func (c *orderCheck) see(in *records.Input, at position) {
	if c.warned || in.Partition == nil || in.Topic == "" {
		return
	}
	p := admin.TopicPartition{Topic: in.Topic, Partition: *in.Partition}
	if before := c.last[p]; in.Offset < before {
		c.warned = true
		c.warn(fmt.Sprintf("%v has offset %d of %s after offset %d, so older values of a key are written last; export with from=oldest to keep the order",
			at, in.Offset, display.SafeText(p.String()), before))
	}
	if c.last == nil {
		c.last = make(map[admin.TopicPartition]int64)
	}
	c.last[p] = in.Offset
}
