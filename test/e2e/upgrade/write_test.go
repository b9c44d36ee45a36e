//go:build upgrade && linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	eventPartitions = 3
	recordsPerBatch = 10
	compactedKeys   = 7
)

var codecs = []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()}

// write stores one of everything. Each round appends to the topics and groups of the earlier
// rounds, and adds topics and configs of its own.
func (c *cluster) write(round int) {
	if round == 0 {
		// Every batch is in a segment of its own.
		c.createTopic("events", eventPartitions-1, "segment.ms", "1", "retention.ms", "-1")
		c.createTopic("compacted", 1, "segment.ms", "1", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0")
		c.createTopic("idempotent", 1)
		c.mustAdminister(func(admin *kadm.Client) error {
			resp, err := admin.UpdatePartitions(c.ctx, eventPartitions, "events")
			return errors.Join(err, resp.Error())
		})
	}
	c.createTopic(fmt.Sprint("empty-", round), 2, "retention.bytes", "1000000")
	c.createTopic("deleted", 1)
	c.mustAdminister(func(admin *kadm.Client) error { _, err := admin.DeleteTopic(c.ctx, "deleted"); return err })
	c.writeEvents(round)
	c.writeCompacted(round)
	c.commit("classic", round)
	c.commit("consumer", round, kgo.ServerSideBalancer())
	c.writeConfigs(round)
}

func (c *cluster) mustAdminister(do func(*kadm.Client) error) {
	c.t.Helper()
	client, admin := c.client()
	defer client.Close()
	must(c.t, do(admin))
}

// createTopic takes configs as names and values in turn.
func (c *cluster) createTopic(name string, partitions int32, configs ...string) {
	c.t.Helper()
	values := map[string]*string{}
	for i := 0; i < len(configs); i += 2 {
		values[configs[i]] = &configs[i+1]
	}
	c.mustAdminister(func(admin *kadm.Client) error {
		_, err := admin.CreateTopic(c.ctx, partitions, int16(len(c.Nodes)), values, name)
		return err
	})
	c.awaitTopic(name)
}

// awaitTopic waits until every broker knows a topic, since a command may ask any of them.
func (c *cluster) awaitTopic(name string) {
	c.t.Helper()
	client, _ := c.client()
	defer client.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	for _, broker := range client.SeedBrokers() {
		c.await("every broker knows "+name, func(ctx context.Context) error {
			resp, err := req.RequestWith(ctx, broker)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		})
	}
}

// produce writes records with a new idempotent producer and acks=all.
func (c *cluster) produce(records []*kgo.Record, opts ...kgo.Opt) {
	c.t.Helper()
	client, _ := c.client(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	defer client.Close()
	must(c.t, client.ProduceSync(c.ctx, records...).FirstErr())
}

// writeEvents writes a batch per codec to each partition, and deletes the first record of one.
func (c *cluster) writeEvents(round int) {
	for i, codec := range codecs {
		var records []*kgo.Record
		for n := range eventPartitions * recordsPerBatch {
			r := &kgo.Record{Topic: "events", Partition: int32(n % eventPartitions), Value: fmt.Appendf(nil, "round %d codec %d record %030d", round, i, n)}
			if n%2 == 0 {
				r.Key, r.Headers = []byte{0xff, byte(n)}, []kgo.RecordHeader{{Key: "trace", Value: []byte("abc")}, {Key: "null"}}
			}
			records = append(records, r)
		}
		c.produce(records, kgo.ProducerBatchCompression(codec))
	}
	c.mustAdminister(func(admin *kadm.Client) error {
		resp, err := admin.DeleteRecords(c.ctx, kadm.OffsetsList{{Topic: "events", Partition: 0, At: int64(round + 1)}}.Offsets())
		return errors.Join(err, resp.Error())
	})
}

// writeCompacted overwrites every key, deletes one, and waits until the overwritten values are gone.
func (c *cluster) writeCompacted(round int) {
	for version := range 3 {
		var records []*kgo.Record
		for key := range compactedKeys {
			records = append(records, &kgo.Record{Topic: "compacted", Key: []byte(strconv.Itoa(key)), Value: fmt.Appendf(nil, "%d.%d", round, version)})
		}
		if version == 2 {
			records[round].Value = nil
		}
		c.produce(records)
	}
	// A later timestamp rolls the active segment, which is never compacted.
	c.produce([]*kgo.Record{{Topic: "compacted", Key: []byte("last"), Value: []byte("x"), Timestamp: time.Now().Add(10 * time.Millisecond)}})
	c.await("the topic is compacted", func(ctx context.Context) error {
		// The "last" of the round before stays until the active segment is compacted too.
		records, err := c.readTopic(ctx, "compacted")
		if err == nil && len(records) > compactedKeys+2 {
			err = fmt.Errorf("%d records remain", len(records))
		}
		return err
	})
}

// commit joins a group, which must resume at its committed offsets, and commits after one more
// batch of each partition.
func (c *cluster) commit(group string, round int, opts ...kgo.Opt) {
	c.t.Helper()
	client, _ := c.client(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit(), kgo.FetchMaxWait(50*time.Millisecond))...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.ctx, time.Minute)
	defer cancel()
	from := int64(round * recordsPerBatch)
	var last []*kgo.Record
	for len(last) < eventPartitions {
		fetches := client.PollFetches(ctx)
		must(c.t, fetches.Err())
		for _, r := range fetches.Records() {
			if r.Offset < from {
				c.t.Fatalf("group %s got offset %d of partition %d, although it had committed %d", group, r.Offset, r.Partition, from)
			}
			if r.Offset == from+recordsPerBatch-1 {
				last = append(last, r)
			}
		}
	}
	must(c.t, client.CommitRecords(ctx, last...))
}

// configResources are the resources other than topics that writeConfigs alters, with a config of each.
var configResources = []struct {
	kind         kmsg.ConfigResourceType
	name, config string
}{
	{kmsg.ConfigResourceTypeBroker, "", "log.retention.ms"},
	{kmsg.ConfigResourceTypeBroker, "1", "log.cleaner.delete.retention.ms"},
	{kmsg.ConfigResourceTypeGroupConfig, "consumer", "consumer.session.timeout.ms"},
}

// configValue is valid for all of configResources, and longer than a test takes to check a round.
func configValue(config string, round int) string {
	if config == "consumer.session.timeout.ms" {
		return strconv.Itoa(50_000 + round)
	}
	return strconv.Itoa(100_000_000 + round)
}

func (c *cluster) writeConfigs(round int) {
	client, _ := c.client()
	defer client.Close()
	for _, r := range configResources {
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: r.config, Value: kmsg.StringPtr(configValue(r.config, round))}}}}
		resp, err := req.RequestWith(c.ctx, client)
		must(c.t, err)
		must(c.t, kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	}
}
