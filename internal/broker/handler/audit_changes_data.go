package handler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/aside"
	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/maintenance"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// This file lists the changes of topics, partitions, groups and configs for the audit log.

// details is the comma-separated detail of a change. It stops growing where the audit log cuts it.
type details struct{ text []byte }

func (d *details) addf(format string, args ...any) {
	if len(d.text) > audit.DetailBytesMax {
		return
	}
	if len(d.text) > 0 {
		d.text = append(d.text, ", "...)
	}
	d.text = fmt.Appendf(d.text, format, args...)
}

func (d *details) addConfig(name, operator string, value *string) {
	switch {
	case value == nil:
		d.addf("%s unset", name)
	case config.IsPublic(name):
		d.addf("%s%s%s", name, operator, *value)
	default:
		d.addf("%s%s[hidden]", name, operator)
	}
}

func (d *details) String() string { return string(d.text) }

// detailsByName collects the details of each resource of a request, for the order of its response.
type detailsByName map[string]*details

func (m detailsByName) of(name string) *details {
	if m[name] == nil {
		m[name] = new(details)
	}
	return m[name]
}

// partitionChanges makes one change of the partitions of a topic that have the same error code.
type partitionChanges map[int16]*details

func (p partitionChanges) of(code int16) *details {
	if p[code] == nil {
		p[code] = new(details)
	}
	return p[code]
}

func (p partitionChanges) list(operation, resource string, add func(change)) {
	for _, code := range slices.Sorted(maps.Keys(p)) {
		add(change{operation, resource, p[code].String(), code})
	}
}

func createdTopics(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse, add func(change)) {
	if req.ValidateOnly {
		return
	}
	operation := "create"
	cmd, _ := undelete.CommandField.Get(&req.UnknownTags) // nil if it is not valid
	asked := detailsByName{}
	for _, t := range req.Topics {
		d := asked.of(t.Topic)
		if cmd != nil {
			operation = "undelete"
			d.addf("id=%s", cmd.ID)
		} else if t.NumPartitions >= 0 {
			d.addf("partitions=%d", t.NumPartitions)
		}
		if t.ReplicationFactor >= 0 {
			d.addf("replication factor=%d", t.ReplicationFactor)
		}
		for _, c := range t.Configs {
			d.addConfig(c.Name, "=", c.Value)
		}
	}
	for _, t := range resp.Topics {
		add(change{operation, "topic:" + t.Topic, asked.of(t.Topic).String(), t.ErrorCode})
	}
}

func deletedTopics(req *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse, add func(change)) {
	operation := "delete"
	if isPurge(req) {
		operation = "purge"
	}
	for _, t := range resp.Topics {
		resource := "topic-id:" + ids.UUID(t.TopicID).String()
		if t.Topic != nil {
			resource = "topic:" + *t.Topic
		}
		add(change{operation, resource, "", t.ErrorCode})
	}
}

func createdPartitions(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse, add func(change)) {
	if req.ValidateOnly {
		return
	}
	asked := detailsByName{}
	for _, t := range req.Topics {
		asked.of(t.Topic).addf("partitions=%d", t.Count)
	}
	for _, t := range resp.Topics {
		add(change{"add-partitions", "topic:" + t.Topic, asked.of(t.Topic).String(), t.ErrorCode})
	}
}

func deletedRecords(req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse, add func(change)) {
	before := make(map[ids.TopicPartition]int64)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			before[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.Offset
		}
	}
	for _, t := range resp.Topics {
		changes := partitionChanges{}
		for _, p := range t.Partitions {
			offset := before[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}]
			if offset == -1 { // stands for the high watermark
				offset = p.LowWatermark
			}
			changes.of(p.ErrorCode).addf("partition %d before offset %d", p.Partition, offset)
		}
		changes.list("delete-records", "topic:"+t.Topic, add)
	}
}

func reassignedPartitions(req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse, add func(change)) {
	if cmd, _ := maintenance.CommandField.Get(&req.UnknownTags); cmd != nil {
		add(maintenanceChange(cmd, resp.ErrorCode))
		return
	}
	codes := make(map[ids.TopicPartition]int16)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			codes[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p.ErrorCode
		}
	}
	for _, t := range req.Topics {
		changes := partitionChanges{}
		for _, p := range t.Partitions {
			d := changes.of(cmp.Or(resp.ErrorCode, codes[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}]))
			if p.Replicas == nil {
				d.addf("partition %d cancelled", p.Partition)
			} else {
				d.addf("partition %d to %v", p.Partition, p.Replicas)
			}
		}
		changes.list("reassign", "topic:"+t.Topic, add)
	}
}

func maintenanceChange(cmd *maintenance.Command, code int16) change {
	c := change{operation: "maintenance-off", resource: "cluster", detail: "nodes " + prose.FirstNames(cmd.Nodes), code: code}
	if cmd.On {
		c.operation = "maintenance-on"
	}
	if cmd.ForRoll {
		c.detail += ", for a roll"
	}
	return c
}

func electedLeaders(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, add func(change)) {
	operation := "elect-preferred"
	if req.ElectionType != 0 {
		operation = "elect-unclean"
	}
	if resp.ErrorCode != 0 {
		add(change{operation, "cluster", "", resp.ErrorCode})
		return
	}
	for _, t := range resp.Topics {
		changes := partitionChanges{}
		for _, p := range t.Partitions {
			if p.ErrorCode != kerr.ElectionNotNeeded.Code {
				changes.of(p.ErrorCode).addf("partition %d", p.Partition)
			}
		}
		changes.list(operation, "topic:"+t.Topic, add)
	}
}

func movedReplicas(req *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, add func(change)) {
	cmd, _ := aside.CommandField.Get(&req.UnknownTags)
	if outcome, _ := aside.OutcomeField.Get(&resp.UnknownTags); cmd != nil && outcome != nil {
		add(change{"alter-set-aside", "cluster", cmd.Action + " " + cmd.Name, outcome.ErrorCode})
	}
	claim, _ := bucketclaim.CommandField.Get(&req.UnknownTags)
	if outcome, _ := bucketclaim.OutcomeField.Get(&resp.UnknownTags); claim != nil && claim.Claim && outcome != nil {
		was := outcome.Preview
		detail := fmt.Sprintf("url=%s, was=%s, owner=%s, missing_partitions=%d", was.URL, was.State, was.Owner, was.Missing)
		add(change{"claim-bucket", "cluster", detail, outcome.ErrorCode})
	}
	backupChanges(req, resp, add)
	linkChanges(req, resp, add)
	dirs := make(map[ids.TopicPartition]string)
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				dirs[ids.TopicPartition{Topic: t.Topic, Partition: p}] = d.Dir
			}
		}
	}
	for _, t := range resp.Topics {
		changes := partitionChanges{}
		for _, p := range t.Partitions {
			changes.of(p.ErrorCode).addf("partition %d to %s", p.Partition, dirs[ids.TopicPartition{Topic: t.Topic, Partition: p.Partition}])
		}
		changes.list("move-replica", "topic:"+t.Topic, add)
	}
}

func deletedGroups(_ *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse, add func(change)) {
	for _, g := range resp.Groups {
		add(change{"delete", "group:" + g.Group, "", g.ErrorCode})
	}
}

func deletedOffsets(req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse, add func(change)) {
	changes := partitionChanges{}
	if resp.ErrorCode != 0 {
		changes.of(resp.ErrorCode)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			changes.of(cmp.Or(resp.ErrorCode, p.ErrorCode)).addf("%s-%d", t.Topic, p.Partition)
		}
	}
	changes.list("delete-offsets", "group:"+req.Group, add)
}

func alteredShareOffsets(req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse, add func(change)) {
	changes := partitionChanges{}
	if resp.ErrorCode != 0 {
		changes.of(resp.ErrorCode)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			changes.of(p.ErrorCode).addf("%s-%d", t.Topic, p.Partition)
		}
	}
	changes.list("reset-offsets", "group:"+req.GroupID, add)
}

func deletedShareOffsets(req *kmsg.DeleteShareGroupOffsetsRequest, resp *kmsg.DeleteShareGroupOffsetsResponse, add func(change)) {
	changes := partitionChanges{}
	if resp.ErrorCode != 0 {
		changes.of(resp.ErrorCode)
	}
	for _, t := range resp.Topics {
		changes.of(t.ErrorCode).addf("%s", t.Topic)
	}
	changes.list("delete-offsets", "group:"+req.GroupID, add)
}

// configResource returns a name such as "broker-logger:1".
func configResource(kind kmsg.ConfigResourceType, name string) string {
	word := strings.ReplaceAll(strings.ToLower(kind.String()), "_", "-")
	return strings.TrimSuffix(word, "-config") + ":" + cmp.Or(name, "<default>")
}

func replacedConfigs(req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse, add func(change)) {
	if req.ValidateOnly {
		return
	}
	asked := detailsByName{}
	for _, r := range req.Resources {
		d := asked.of(configResource(r.ResourceType, r.ResourceName))
		for _, c := range r.Configs {
			d.addConfig(c.Name, "=", c.Value)
		}
	}
	for _, r := range resp.Resources {
		resource := configResource(r.ResourceType, r.ResourceName)
		add(change{"replace-configs", resource, asked.of(resource).String(), r.ErrorCode})
	}
}

func alteredConfigs(req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse, add func(change)) {
	if req.ValidateOnly {
		return
	}
	asked := detailsByName{}
	for _, r := range req.Resources {
		d := asked.of(configResource(r.ResourceType, r.ResourceName))
		for _, c := range r.Configs {
			switch {
			case c.Op == kmsg.IncrementalAlterConfigOpDelete:
				d.addConfig(c.Name, "", nil)
			case r.ResourceType == kmsg.ConfigResourceTypeBrokerLogger && c.Value != nil:
				d.addf("%s=%.5s", c.Name, *c.Value) // a log level
			case c.Op == kmsg.IncrementalAlterConfigOpAppend:
				d.addConfig(c.Name, "+=", c.Value)
			case c.Op == kmsg.IncrementalAlterConfigOpSubtract:
				d.addConfig(c.Name, "-=", c.Value)
			default:
				d.addConfig(c.Name, "=", c.Value)
			}
		}
	}
	for _, r := range resp.Resources {
		resource := configResource(r.ResourceType, r.ResourceName)
		add(change{"alter-configs", resource, asked.of(resource).String(), r.ErrorCode})
	}
}
