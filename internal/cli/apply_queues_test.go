package cli

import (
	"testing"

	"github.com/moldau/moldau/test/harness/virtual"
)

func TestApplyQueues(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		s := newSite(t)
		const queue = "queues: [{name: q, configs: {share.retry.backoff: [1s, 1m], share.record.lock.duration.ms: 45s, errors.deadletterqueue.topic.name: dead}}]"
		s.refuses("queues: [{name: q, configs: {share.delivery.count.limit: many}}]").has("c.yaml:1:")
		s.with("diff", differs, queue).has("does not exist")
		s.apply(queue + "\ntopics: [{name: dead, partitions: 1}]\nconfigs: [{type: group, name: q, configs: {consumer.session.timeout.ms: 50s}}]")
		s.with("diff", 0, "topics: []", "--prune", "--scope", "topics").has(`queue "q" needs it`)
		s.refuses("queues: []", "--prune", "--scope", "queues").has("--allow-data-loss")
		s.apply("queues: []", "--prune", "--scope", "queues", "--allow-data-loss")
		s.run(0, "export").has("consumer.session.timeout.ms", "name: dead").lacks("share.")
	})
}
