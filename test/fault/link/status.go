//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// status returns the state of the link's topics by their names.
func (s *stage) status(ctx context.Context) (map[string]linkapi.TopicStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	outcome, err := admin.SendLinkCommand(ctx, s.target.client, linkapi.Command{Op: linkapi.OpStatus, Name: linkName})
	if err != nil {
		return nil, err
	}
	byName := make(map[string]linkapi.TopicStatus)
	for _, t := range outcome.Links[0].Topics {
		byName[t.Name] = t
	}
	return byName, nil
}

// watchStatus prints each change of a topic's state, and fails as soon as one stops that must not.
func (s *stage) watchStatus(_, lasting context.Context) error {
	known := make(map[string]linkapi.TopicState)
	for sleep(lasting, 2*time.Second) {
		status, _ := s.status(lasting) // the target may be down
		for _, t := range topics {
			now, ok := status[t.name]
			if !ok || now.State == known[t.name] {
				continue
			}
			known[t.name] = now.State
			if t.name == orders.name || now.State == linkapi.Stopped {
				say("link: %s is %s, %d ms behind %s", t.name, now.State, now.LagMs, now.Problem)
			}
			if err := t.checkStop(now); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkStop allows only a purged topic to stop, and only for that reason.
func (t topic) checkStop(status linkapi.TopicStatus) error {
	if status.State != linkapi.Stopped || t.purged && strings.Contains(status.Problem, "delete.retention.ms") {
		return nil
	}
	return fmt.Errorf("topic %s has stopped without a real cause: %s", t.name, status.Problem)
}

// awaitCopied waits until a topic has stopped, or has the source's offsets and is ready to be promoted.
func (s *stage) awaitCopied(ctx context.Context, name string) (found linkapi.TopicStatus, err error) {
	err = await(ctx, name+" is copied or stopped", func(ctx context.Context) error {
		status, err := s.status(ctx)
		if found = status[name]; err != nil || found.State == linkapi.Stopped {
			return err
		}
		want, err := s.source.bounds(ctx, name)
		if err != nil {
			return err
		}
		got, err := s.target.bounds(ctx, name)
		if err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("the source has %+v and the target %+v (%v); the status is %+v", want, got, err, found)
		}
		_, err = s.link(ctx, "promote", "--dry-run", "--quiet", "0s", "--topics", name)
		return err
	})
	return found, err
}
