package controller

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
)

func TestTieringOfNewTopics(t *testing.T) {
	for _, c := range []struct {
		level                    int16
		topic, name, value, want string
	}{
		{metadata.TieringVersion, "orders", "remote.storage.enable", "true", ""},
		{metadata.TieringVersion, offsetsTopic, "remote.storage.enable", "true", "coordinators"},
		{metadata.TieringVersion, transactionsTopic, "remote.storage.enable", "true", "coordinators"},
		{metadata.TieringVersion, shareTopic, "remote.storage.enable", "true", "coordinators"},
		{metadata.TieringVersion, offsetsTopic, "remote.storage.enable", "false", ""},
		{metadata.TieringVersion - 1, "orders", "remote.storage.enable", "true", "moldau cluster upgrade"},
		{metadata.TieringVersion - 1, "orders", "remote.copy.lag.ms", "1", "moldau cluster upgrade"},
		{metadata.TieringVersion - 1, "orders", "remote.storage.enable", "false", ""},
	} {
		topic := &kmsg.CreateTopicsRequestTopic{Topic: c.topic, Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: c.name, Value: &c.value}}}
		_, refusal := coreOfLevel(testConfig, c.level).newTopicConfigs(topic)
		if (refusal == nil) != (c.want == "") || refusal != nil && (refusal.Code != kerr.InvalidConfig || !strings.Contains(refusal.Message, c.want)) {
			t.Errorf("%+v: %v", c, refusal)
		}
	}
}

// Every kind of alteration is checked against the topic's latest configs, even if they are not
// committed yet.
func TestTieringIsNotTurnedOffInPassing(t *testing.T) {
	const name = "remote.storage.enable"
	core := newTestCore(testConfig)
	created := append([]metadata.Record{&metadata.TopicRecord{Name: "orders", TopicID: testID(1)}},
		topicConfigRecords("orders", map[string]string{name: "true"})...)
	if err := core.Accept(created, 1, 1); err != nil {
		t.Fatal(err)
	}
	for _, change := range []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: name, Op: opSet, Value: new("false")},
		{Name: name, Op: opDelete},
	} {
		resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}
		resource.Configs = append(resource.Configs, change)
		resp, recs := core.IncrementalAlterConfigs(1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}})
		if code := resp.Resources[0].ErrorCode; code != kerr.InvalidConfig.Code || len(recs) > 0 {
			t.Errorf("operation %v: error %d, %d records", change.Op, code, len(recs))
		}
	}
	nothing := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}
	resp, recs := core.AlterConfigs(1, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{nothing}})
	if code := resp.Resources[0].ErrorCode; code != kerr.InvalidConfig.Code || len(recs) > 0 {
		t.Errorf("replacing all configs: error %d, %d records", code, len(recs))
	}
}
