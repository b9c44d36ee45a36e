package slips

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// debugReplica is the replica id with which a consumer may fetch from followers too.
const debugReplica = -2

// checkViews reads every in-sync replica of a settled cluster, and compares them with each other and
// with the ledger.
func (o *operator) checkViews(ctx context.Context) error {
	views := make(map[partitionID]view)
	for _, p := range o.topics.written() {
		var replicas map[int32][]served
		err := await(ctx, "reading the replicas of "+p.String(), func(ctx context.Context) (err error) {
			replicas, err = o.readReplicas(ctx, p)
			return err
		})
		if err != nil {
			return err
		}
		if views[p.partitionID], err = o.ledger.agreedView(p.partitionID, replicas); err != nil {
			return err
		}
	}
	var err error
	if o.unserved, err = o.ledger.unserved(views); err != nil || len(o.unserved) == 0 {
		return err
	}
	return await(ctx, "silent loss", o.checkReported)
}

// readReplicas returns what each in-sync replica serves. It fails while their high watermarks differ.
func (o *operator) readReplicas(ctx context.Context, p partition) (map[int32][]served, error) {
	replicas := make(map[int32][]served)
	var agreed int64
	for i, id := range p.isr {
		records, highWatermark, err := o.readReplica(ctx, id, p.partitionID)
		if err != nil {
			return nil, fmt.Errorf("broker %d: %w", id, err)
		}
		if i > 0 && highWatermark != agreed {
			return nil, fmt.Errorf("the high watermark is %d on broker %d and %d on broker %d", agreed, p.isr[0], highWatermark, id)
		}
		agreed = highWatermark
		replicas[id] = records
	}
	return replicas, nil
}

// readReplica reads a replica from offset 0 to its last stable offset, as a read_committed consumer.
func (o *operator) readReplica(ctx context.Context, broker int32, p partitionID) (records []served, highWatermark int64, err error) {
	for offset := int64(0); ; {
		resp, err := fetchRequest(p, offset).RequestWith(ctx, o.at(broker))
		if err != nil {
			return nil, 0, err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return nil, 0, fmt.Errorf("the fetch response has no partition, and the error code %d", resp.ErrorCode)
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}
		fetched, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return nil, 0, fetched.Err
		}
		for _, r := range fetched.Records {
			records = append(records, served{offset: r.Offset, key: string(r.Key), value: string(r.Value), tombstone: r.Value == nil})
		}
		if next >= fetched.LastStableOffset {
			return records, fetched.HighWatermark, nil
		}
		if next == offset {
			return nil, 0, fmt.Errorf("nothing is served at offset %d, below the last stable offset %d", offset, fetched.LastStableOffset)
		}
		offset = next
	}
}

func fetchRequest(p partitionID, offset int64) *kmsg.FetchRequest {
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition = p.index
	part.FetchOffset = offset
	part.PartitionMaxBytes = 1 << 20
	topic := kmsg.NewFetchRequestTopic()
	topic.Topic = p.topic
	topic.TopicID = p.topicID
	topic.Partitions = append(topic.Partitions, part)
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID = debugReplica
	req.ReplicaState.ID = debugReplica
	req.IsolationLevel = 1 // read_committed
	req.SessionEpoch = -1
	req.Topics = append(req.Topics, topic)
	return req
}
