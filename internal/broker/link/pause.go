package link

import (
	"context"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// startOver is the way back from a failover or promotion that was a drill or a mistake.
const startOver = "to drop what was written here and be the copy again, remove the link, delete its topics here, and create it again"

func (c *call) pause(ctx context.Context) error {
	r, topics, err := c.chosen()
	if err != nil {
		return err
	}
	if len(c.cmd.Topics) == 0 {
		defer r.loops.hold()()
		err = c.changeLink(ctx, func(l *metadata.Link) { l.Paused = true })
	} else {
		err = r.Update(ctx, idsOf(topics), moveState(metadata.LinkPaused, metadata.LinkCopying, metadata.LinkDraining, metadata.LinkPromoting))
	}
	if err != nil {
		return err
	}
	c.note("A paused topic can go on only while the source still has the records that follow its end.")
	return c.status(ctx)
}

// resume also tries stopped topics again, and takes back a promotion that was interrupted.
func (c *call) resume(ctx context.Context) error {
	r, topics, err := c.chosen()
	if err != nil {
		return err
	}
	if r.state() == linkapi.LinkEnded && !slices.ContainsFunc(topics, isReadOnly) {
		return refused("link %q has ended, and its topics are writable; %s", r.Name, startOver)
	}
	if l, _ := c.cfg.Image().Link(r.Name); l != nil && l.Paused && len(c.cmd.Topics) > 0 {
		return refused("the whole link %q is paused; resume it without naming topics", r.Name)
	}
	resumes := moveState(metadata.LinkCopying, metadata.LinkPaused, metadata.LinkStopped, metadata.LinkDraining, metadata.LinkPromoting)
	err = r.Update(ctx, idsOf(topics), func(t *metadata.Topic, next *metadata.LinkedTopic) bool {
		for i := range next.Partitions {
			if p := &next.Partitions[i]; c.cmd.Force {
				p.Checked = p.Doubted
			}
		}
		return resumes(t, next)
	})
	if err == nil {
		err = c.changeLink(ctx, func(l *metadata.Link) { l.Paused = false })
	}
	if err != nil {
		return err
	}
	for _, t := range topics {
		if t.Link.State == metadata.LinkStopped {
			c.note("Topic %s stops again if the cause is still there.", t.Name)
		}
	}
	c.reconcile()
	return c.status(ctx)
}

// chosen returns the command's link and topics.
func (c *call) chosen() (*runner, []*metadata.Topic, error) {
	r, err := c.runner(c.cmd.Name)
	if err != nil {
		return nil, nil, err
	}
	topics, err := chooseTopics(r.Topics(), c.cmd.Topics)
	return r, topics, err
}
