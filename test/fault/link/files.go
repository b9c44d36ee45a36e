//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"

	"github.com/moldau/moldau/test/harness/nodes"
)

// The positions of fields in a batch.
const (
	lengthAt      = 8
	leaderEpochAt = 12
	attributesAt  = 21
	headerBytes   = 61
)

// compareFiles wants every replica of the topics that lose nothing to have Kafka's bytes, markers included.
func (s *stage) compareFiles(ctx context.Context) error {
	size := 0
	for _, t := range []topic{orders, late} {
		for p := range t.after {
			id := partitionID{topic: t.name, partition: p}
			// A follower may be a moment behind.
			err := await(ctx, fmt.Sprintf("the replicas of %v are equal", id), func(context.Context) error {
				n, err := s.compareReplicas(id)
				size += n
				return err
			})
			if err != nil {
				return err
			}
		}
	}
	say("all replicas have the source's %d KiB", size>>10)
	return nil
}

func (s *stage) compareReplicas(id partitionID) (size int, err error) {
	want, err := readBatches(s.source.Nodes[0], id)
	if err != nil {
		return 0, err
	}
	for _, n := range s.target.Nodes {
		got, err := readBatches(n, id)
		if err != nil {
			return 0, err
		}
		if len(got) != len(want) {
			return 0, fmt.Errorf("node %d has %d batches, and the source %d", n.ID, len(got), len(want))
		}
		for i := range got {
			if !bytes.Equal(got[i], want[i]) {
				return 0, fmt.Errorf("node %d has another batch at offset %d", n.ID, baseOffset(got[i]))
			}
		}
	}
	return len(bytes.Join(want, nil)), nil
}

func baseOffset(batch []byte) int64 { return int64(binary.BigEndian.Uint64(batch)) }

// segments returns the files of a replica in the order of their offsets.
func segments(n *nodes.Node, id partitionID) []string {
	names, _ := filepath.Glob(filepath.Join(n.Data, fmt.Sprintf("%s-%d", id.topic, id.partition), "*.log")) // the pattern is valid
	return names
}

// readBatches returns the batches of a replica without their leader epochs, which are each cluster's own.
func readBatches(n *nodes.Node, id partitionID) (batches [][]byte, err error) {
	for _, name := range segments(n, id) {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		for len(data) >= headerBytes {
			size := leaderEpochAt + int(binary.BigEndian.Uint32(data[lengthAt:]))
			if size < headerBytes || size > len(data) {
				break
			}
			clear(data[leaderEpochAt : leaderEpochAt+4])
			batches = append(batches, data[:size])
			data = data[size:]
		}
		if len(data) > 0 {
			return nil, fmt.Errorf("%s ends with %d bytes that are no batch", name, len(data))
		}
	}
	if len(batches) == 0 {
		return nil, fmt.Errorf("%s has no batches of %v", n.Data, id)
	}
	return batches, nil
}
