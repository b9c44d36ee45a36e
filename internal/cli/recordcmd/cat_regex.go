package recordcmd

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin"
)

// topicPattern compiles the arguments of cat --regex. As in Kafka's consumer, one of them must match
// the whole name.
func topicPattern(args []string) (*regexp.Regexp, error) {
	for _, arg := range args {
		if _, err := regexp.Compile(arg); err != nil {
			return nil, command.Advisedf("--regex: %v; write a regular expression such as 'orders-.*'", err)
		}
	}
	pattern, err := regexp.Compile("^(?:(?:" + strings.Join(args, ")|(?:") + "))$")
	if err != nil {
		return nil, command.Usagef("--regex: %v", err)
	}
	return pattern, nil
}

// matchingTopics returns the topics that match, except internal ones. It fails if there is none.
func matchingTopics(ctx context.Context, f *remote.Brokers, pattern *regexp.Regexp, args []string) (topics []string, err error) {
	err = f.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		all, err := adm.ListTopics(ctx)
		if err != nil {
			return fmt.Errorf("listing topics: %w", err)
		}
		topics = slices.DeleteFunc(all.Names(), func(name string) bool { return !pattern.MatchString(name) })
		if len(topics) == 0 {
			return fmt.Errorf("no topic matches %q, which must match the whole name; list topics with moldau topic ls", strings.Join(args, "|"))
		}
		return nil
	})
	return topics, err
}

// followPattern starts to read the new topics that match, and stops reading those that are gone. all
// is the metadata of every topic.
func (c *consumer) followPattern(all []kmsg.MetadataResponseTopic) {
	listed := make(map[string]bool, len(all))
	for _, t := range all {
		name := admin.TopicName(t)
		listed[name] = true
		if _, known := c.ids[name]; known || t.ErrorCode != 0 || t.IsInternal || !c.pattern.MatchString(name) {
			continue
		}
		if c.ids[name] = t.TopicID; c.group != nil {
			c.client.AddConsumeTopics(name)
		} else {
			c.ranges[name] = make(map[int32]*readRange)
		}
	}
	for name := range c.ids {
		if !listed[name] && c.isGone(name) {
			c.warn(fmt.Sprintf("topic %q was deleted", name))
			c.client.PurgeTopicsFromConsuming(name)
			delete(c.ids, name)
			delete(c.ranges, name)
			delete(c.missingSince, name)
		}
	}
}
