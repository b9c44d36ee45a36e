package cluster

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/test/harness/testclient"
)

// mockSource plays Kafka 2.1, without topic ids. Broker i leads the only partition of topic i.
type mockSource struct {
	topics    []string
	listeners []net.Listener

	mu struct {
		sync.Mutex
		logs map[string][][]byte // an entry for each offset
		// fate decides on each request. If it is nil, all are answered.
		fate     func(broker int, key kmsg.Key) fate
		ignoring []net.Conn
		// epoch is the leader epoch in the metadata. The brokers themselves know only epoch 0.
		epoch int32
	}
}

type fate int

const (
	answered fate = iota
	ignored       // with all that follows on its connection
	hungUp
)

var mockVersions = map[kmsg.Key]int16{kmsg.ApiVersions: 4, kmsg.Metadata: 7, kmsg.DescribeConfigs: 2, kmsg.ListOffsets: 4, kmsg.Fetch: 10}

func newMockSource(t *testing.T, topics ...string) *mockSource {
	m := &mockSource{topics: topics}
	m.mu.logs = make(map[string][][]byte)
	for range topics {
		listener, err := sockets.Listen("tcp", "127.0.0.1:0")
		testclient.Must(t, err)
		t.Cleanup(func() { _ = listener.Close() })
		m.listeners = append(m.listeners, listener)
	}
	for broker, listener := range m.listeners {
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				go m.serve(broker, conn)
			}
		}()
	}
	return m
}

// spec returns the definition of a link that copies the records alone.
func (m *mockSource) spec() *linkapi.Spec {
	return &linkapi.Spec{Source: []string{m.listeners[0].Addr().String()}, Topics: linkapi.All(), Connections: 1}
}

// setFate also ends the connections that are being ignored.
func (m *mockSource) setFate(decide func(broker int, key kmsg.Key) fate) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.fate = decide
	for _, conn := range m.mu.ignoring {
		_ = conn.Close() // the client may have given up
	}
}

func (m *mockSource) setLeaderEpoch(epoch int32) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.epoch = epoch
}

// add appends a value in the format that encode gives it.
func (m *mockSource) add(topic string, encode func(offset int64, value string) []byte, value string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.logs[topic] = append(m.mu.logs[topic], encode(int64(len(m.mu.logs[topic])), value))
}

func formatV2(offset int64, value string) []byte {
	b := record.NewBuilder().Append(time.Now().UnixMilli(), nil, []byte(value)).MustBuild()
	b.SetBaseOffset(ids.Offset(offset))
	return b
}

func formatV1(offset int64, value string) []byte {
	const crcAt, magicAt = 12, 16
	message := kmsg.MessageV1{Offset: offset, Magic: 1, Timestamp: time.Now().UnixMilli(), Value: []byte(value)}
	unsealed := message.AppendTo(nil)
	message.MessageSize = int32(len(unsealed) - crcAt)
	message.CRC = int32(crc32.ChecksumIEEE(unsealed[magicAt:]))
	return message.AppendTo(nil)
}

func (m *mockSource) serve(broker int, conn net.Conn) {
	defer conn.Close()
	for {
		req, correlationID, err := readRequest(conn)
		if err != nil {
			return
		}
		if req.Key() == kmsg.Fetch.Int16() {
			time.Sleep(20 * time.Millisecond) // in place of waiting for records
		}
		resp, fate := m.respond(broker, conn, req)
		if fate == ignored {
			_, _ = io.Copy(io.Discard, conn) // until the client gives up
		}
		if fate != answered {
			return
		}
		frame := resp.AppendTo(wire.AppendResponseHeader(nil, req.Key(), req.GetVersion(), correlationID))
		if _, err := conn.Write(append(wire.AppendInt32(nil, int32(len(frame))), frame...)); err != nil {
			return
		}
	}
}

func readRequest(conn net.Conn) (req kmsg.Request, correlationID int32, err error) {
	var size int32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, 0, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(conn, frame); err != nil {
		return nil, 0, err
	}
	header, err := wire.ReadRequestHeader(frame)
	if err != nil {
		return nil, 0, err
	}
	req = kmsg.RequestForKey(header.Key)
	req.SetVersion(header.Version)
	return req, header.CorrelationID, req.ReadFrom(header.Body)
}

func (m *mockSource) respond(broker int, conn net.Conn, req kmsg.Request) (kmsg.Response, fate) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.fate != nil {
		if fate := m.mu.fate(broker, kmsg.Key(req.Key())); fate != answered {
			m.mu.ignoring = append(m.mu.ignoring, conn)
			return nil, fate
		}
	}
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		for key, version := range mockVersions {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key.Int16(), MaxVersion: version})
		}
	case *kmsg.MetadataResponse:
		m.describeClusterLocked(resp)
	case *kmsg.DescribeConfigsResponse:
		for _, r := range req.(*kmsg.DescribeConfigsRequest).Resources {
			resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName})
		}
	case *kmsg.ListOffsetsResponse:
		m.listOffsetsLocked(req.(*kmsg.ListOffsetsRequest), resp)
	case *kmsg.FetchResponse:
		m.fetchLocked(req.(*kmsg.FetchRequest), resp)
	}
	return resp, answered
}

func (m *mockSource) describeClusterLocked(resp *kmsg.MetadataResponse) {
	resp.ClusterID = new("mock")
	for i, topic := range m.topics {
		id, address := int32(i), m.listeners[i].Addr().(*net.TCPAddr)
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: id, Host: address.IP.String(), Port: int32(address.Port)})
		resp.Topics = append(resp.Topics, kmsg.MetadataResponseTopic{
			Topic:      &topic,
			Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: id, LeaderEpoch: m.mu.epoch, Replicas: []int32{id}, ISR: []int32{id}}},
		})
	}
}

func (m *mockSource) listOffsetsLocked(req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	for _, t := range req.Topics {
		var p kmsg.ListOffsetsResponseTopicPartition
		if t.Partitions[0].CurrentLeaderEpoch > 0 {
			p.ErrorCode = kerr.UnknownLeaderEpoch.Code
		} else if t.Partitions[0].Timestamp == -1 {
			p.Offset = int64(len(m.mu.logs[t.Topic]))
		}
		resp.Topics = append(resp.Topics, kmsg.ListOffsetsResponseTopic{Topic: t.Topic, Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}})
	}
}

func (m *mockSource) fetchLocked(req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
	for _, t := range req.Topics {
		log := m.mu.logs[t.Topic]
		p := kmsg.NewFetchResponseTopicPartition()
		p.HighWatermark, p.LastStableOffset, p.LogStartOffset = int64(len(log)), int64(len(log)), 0
		if from := t.Partitions[0].FetchOffset; from <= p.HighWatermark {
			p.RecordBatches = slices.Concat(log[from:]...)
		} else {
			p.ErrorCode = kerr.OffsetOutOfRange.Code
		}
		resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{Topic: t.Topic, Partitions: []kmsg.FetchResponseTopicPartition{p}})
	}
}
