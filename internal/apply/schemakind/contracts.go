package schemakind

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/kafkakinds"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/schema"
)

// readContracts finds the topics that will check their records after the run. One without its subject refuses all writes.
func (r *registry) readContracts(ctx context.Context) error {
	c := r.cluster
	var staying []kmsg.MetadataResponseTopic // and not in the files
	for _, scope := range r.scopes {
		topic := schema.GuardingTopic(scope)
		if topic != "" && c.LeavesAlone(apply.TopicsSection, topic) {
			staying = append(staying, kmsg.MetadataResponseTopic{Topic: &topic})
		}
	}
	r.contracts = make(map[string]string)
	for _, part := range []string{"key", "value"} {
		config := "schema." + part + ".validation"
		demands, err := admin.TopicConfig(ctx, c.Broker, staying, config)
		if err != nil {
			return err
		}
		for _, t := range apply.Declared[kafkakinds.Topic](c) {
			demands[t.Name] = t.Configs[config]
		}
		for topic, demand := range demands {
			if !slices.Contains([]string{"", "none"}, fileWord(demand)) {
				r.contracts[topic+"-"+part] = topic
			}
		}
	}
	return nil
}

// metContracts returns the subjects of contracts that have a version now.
func (r *registry) metContracts() map[string]bool {
	met := make(map[string]bool)
	for subject := range r.contracts {
		_, err := r.copy.Versions(r.copy.Resolve(subject), false)
		met[subject] = err == nil
	}
	return met
}

func (p *planner) checkContracts(before map[string]bool) {
	after := p.metContracts()
	for _, subject := range slices.Sorted(maps.Keys(after)) {
		switch topic := p.contracts[subject]; {
		case after[subject]:
		case before[subject]:
			p.Refuse(fmt.Errorf("topic %s checks its records against subject %s, which would have no version left; keep the subject, or turn the topic's validation off", topic, subject))
		default:
			p.Warnf("topic %s refuses records until subject %s has a version", topic, subject)
		}
	}
}
