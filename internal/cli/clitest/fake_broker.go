package clitest

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
)

// host is the address that every fake broker advertises.
const host = "127.0.0.1"

// FakeSocket returns the path of the Unix socket in dir that stands in for a TCP address.
func FakeSocket(dir, address string) string {
	return filepath.Join(dir, strings.ReplaceAll(address, ":", "-"))
}

// ServeFake serves clients as one node of a cluster in which every voter is a broker. A broker
// counts as up once its socket exists.
func ServeFake(cfg *config.Broker, dir string) error {
	l, err := net.Listen("unix", FakeSocket(dir, cfg.Listeners[0].Address()))
	if err != nil {
		return err
	}
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer nc.Close()
				for answerFake(cfg, nc, dir) == nil {
				}
			}()
		}
	}()
	return nil
}

// DialFake connects to a fake broker of this process.
func DialFake(cfg *config.Broker, dir string) net.Conn {
	ours, theirs := net.Pipe()
	go func() {
		defer theirs.Close()
		for answerFake(cfg, theirs, dir) == nil {
		}
	}()
	return ours
}

// EmptyAt is both the start and the end offset of a fake broker's partitions.
const EmptyAt = 9

// answerFake responds to one request. The last voter leads the quorum. Partition 0 of the topic t
// has no leader. This node leads the other partitions, which are empty, and never acknowledges a
// write.
func answerFake(cfg *config.Broker, nc net.Conn, dir string) error {
	var size [4]byte
	if _, err := io.ReadFull(nc, size[:]); err != nil {
		return err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(nc, frame); err != nil {
		return err
	}
	resp := kmsg.ResponseForKey(int16(binary.BigEndian.Uint16(frame)))
	if resp == nil {
		return errors.New("unknown request")
	}
	resp.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
	first := cfg.Listeners[0].Port - int32(cfg.NodeID) + 1
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range map[kmsg.Key]int16{kmsg.ApiVersions: 3, kmsg.Metadata: 12, kmsg.DescribeCluster: 2, kmsg.DescribeQuorum: 2, kmsg.ListOffsets: 7, kmsg.Fetch: 12,
			kmsg.InitProducerID: 4, kmsg.Produce: 9, kmsg.AlterPartitionAssignments: 0, kmsg.ListPartitionReassignments: 0} {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: int16(key), MaxVersion: version})
		}
	case *kmsg.MetadataResponse:
		resp.ControllerID = int32(cfg.NodeID)
		for i, v := range cfg.Voters {
			resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(v.ID), Host: host, Port: first + int32(i)})
		}
		if cfg.NumPartitions > 0 {
			partitions := []kmsg.MetadataResponseTopicPartition{{ErrorCode: kerr.LeaderNotAvailable.Code, Leader: -1, Replicas: []int32{9}}}
			for i := int32(1); i < cfg.NumPartitions; i++ {
				partitions = append(partitions, kmsg.MetadataResponseTopicPartition{Partition: i, Leader: int32(cfg.NodeID), Replicas: []int32{int32(cfg.NodeID)}})
			}
			resp.Topics = []kmsg.MetadataResponseTopic{{Topic: kmsg.StringPtr("t"), Partitions: partitions}}
		}
	case *kmsg.ListPartitionReassignmentsResponse:
		resp.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{{Topic: "moving", Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{
			{Replicas: []int32{3, 2, 1}, AddingReplicas: []int32{3}, RemovingReplicas: []int32{1}}}}}
	case *kmsg.ProduceResponse:
		_, _ = io.Copy(io.Discard, nc)
		return io.EOF
	case *kmsg.ListOffsetsResponse:
		topic := kmsg.ListOffsetsResponseTopic{Topic: "t"}
		for i := int32(1); i < cfg.NumPartitions; i++ {
			topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: i, Offset: EmptyAt})
		}
		resp.Topics = append(resp.Topics, topic)
	case *kmsg.FetchResponse:
		time.Sleep(time.Second) // there is nothing to read
	case *kmsg.DescribeQuorumResponse:
		leader := int32(cfg.Voters[len(cfg.Voters)-1].ID)
		resp.Topics = []kmsg.DescribeQuorumResponseTopic{{Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{LeaderID: leader}}}}
	case *kmsg.DescribeClusterResponse:
		for i, v := range cfg.Voters {
			port := first + int32(i)
			_, err := os.Stat(FakeSocket(dir, net.JoinHostPort(host, strconv.Itoa(int(port)))))
			resp.Brokers = append(resp.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: int32(v.ID), Host: host, Port: port, IsFenced: err != nil})
		}
	}
	out := append([]byte{0, 0, 0, 0}, frame[4:8]...)
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		out = append(out, 0) // no tags
	}
	out = resp.AppendTo(out)
	binary.BigEndian.PutUint32(out, uint32(len(out)-4))
	_, err := nc.Write(out)
	return err
}
