//go:build linux && manual

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// TestUsersStayWithinTheBudget has a user without any ACL, and one who can write one topic, do their
// worst to a broker with the console, while an administrator works and reads what they have written.
func TestUsersStayWithinTheBudget(t *testing.T) {
	s := startSite(t)
	for _, step := range []struct {
		name string
		run  func(*site)
	}{
		{"records that inflate", (*site).readInflatingRecords},
		{"records that decode to much", (*site).decodeLargeValues},
		{"slow bodies and headers", (*site).holdRequests},
		{"large bodies", (*site).sendLargeBodies},
		{"large schemas", (*site).parseLargeSchemas},
		{"fetch sessions", (*site).fillFetchSessions},
		{"large Kafka requests", (*site).sendLargeKafkaRequests},
		{"waiting fetches", (*site).holdWideFetches},
	} {
		step.run(s)
		s.want("admin", "GET", s.api+"/topics", "", http.StatusOK, "")
		broker, registry := s.peakMiB(s.broker), s.peakMiB(s.registry)
		t.Logf("%s: peak RSS of the broker %d MiB, of the registry %d MiB", step.name, broker, registry)
		if max(broker, registry) > capMiB {
			t.Errorf("%s: above the cap of %d MiB", step.name, capMiB)
		}
	}
}

func namesLimit(refusal string) bool {
	return strings.Contains(refusal, "limit") || strings.Contains(refusal, "max.message.bytes")
}

func together(n int, work func()) {
	var all sync.WaitGroup
	for range n {
		all.Go(work)
	}
	all.Wait()
}

// flood sends a request n times at once as each of the two users. A refusal must name its limit.
func (s *site) flood(n int, method, url, body string) {
	var users sync.WaitGroup
	for _, user := range []string{"nobody", "writer"} {
		users.Go(func() {
			together(n, func() {
				status, text := s.send(user, method, url, body)
				if refused := status == http.StatusTooManyRequests || status == http.StatusRequestEntityTooLarge; refused && !namesLimit(text) {
					s.Errorf("%s %s: the refusal names no limit: %d %.300s", method, url, status, text)
				}
			})
		})
	}
	s.want("admin", "POST", s.api+"/topics/other/records", `{"value":"v"}`, http.StatusOK, "")
	users.Wait()
}

func (s *site) write(codec kgo.CompressionCodec, records ...*kgo.Record) {
	client := s.kafka("writer", kgo.DefaultProduceTopic("own"), kgo.ProducerBatchCompression(codec),
		kgo.ProducerBatchMaxBytes(200<<20), kgo.BrokerMaxWriteBytes(400<<20))
	defer client.Close()
	for _, r := range records {
		s.check(client.ProduceSync(s.Context(), r).FirstErr())
	}
}

func (s *site) readInflatingRecords() {
	letter := []kgo.RecordHeader{{Key: "__dlq.errors.group", Value: []byte("q")}}
	zeros := make([]byte, 100<<20)
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.ZstdCompression()} {
		for range 10 {
			s.write(codec, &kgo.Record{Value: zeros[:10<<20], Headers: letter})
		}
	}
	s.want("admin", "GET", s.api+"/queues/q/dead-letters?limit=20", "", http.StatusOK, `"offset":0`)
	_, _ = rand.Read(zeros[:110<<10]) // the broker accepts a ratio of 1,024
	s.write(kgo.ZstdCompression(), &kgo.Record{Value: zeros, Headers: letter}, &kgo.Record{Headers: make([]kgo.RecordHeader, 4<<20)})
	s.want("admin", "GET", s.api+"/topics/own/records?from=20", "", http.StatusOK, "the limit is")
	for _, path := range []string{"/queues/q/dead-letters", "/topics/own/records?from=oldest", "/topics/own/export?from=oldest", "/topics/own/records?filter=upper(value)==key"} {
		together(16, func() { s.send("admin", "GET", s.api+path, "") })
	}
}

func (s *site) decodeLargeValues() {
	schema := `{"schemaType":"PROTOBUF","schema":"syntax = \"proto3\"; message List { repeated Item items = 1; } message Item {}"}`
	s.want("writer", "POST", s.schemas+"/subjects/own-value/versions", schema, http.StatusOK, `"id":1`)
	s.write(kgo.GzipCompression(), &kgo.Record{Value: append([]byte{0, 0, 0, 0, 1, 0}, bytes.Repeat([]byte{0x0a, 0}, 4<<20)...)})
	s.want("admin", "GET", s.api+"/topics/own/partitions/0/records/22", "", http.StatusOK, "which is the limit")
	s.flood(16, "POST", s.api+"/topics/own/records", `{"value_schema":{},"value":"{\"items\":[`+strings.Repeat("{},", 1<<20)+`{}]}"}`)
}

func (s *site) holdRequests() {
	hold := func(n int, request string) {
		for range n {
			conn, err := net.Dial("tcp", s.web)
			s.check(err)
			s.held = append(s.held, conn)
			_, _ = io.WriteString(conn, request) // the broker may have closed it
		}
	}
	for _, user := range []string{"nobody", "writer"} {
		login := base64.StdEncoding.EncodeToString([]byte(user + ":" + password))
		s.send(user, "GET", s.api+"/topics", "")
		hold(300, "POST /api/v1/topics HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic "+login+"\r\nContent-Length: 10\r\n\r\n")
		s.want(user, "GET", s.api+"/topics", "", http.StatusTooManyRequests, "limit on requests")
	}
	var headers strings.Builder
	for i := range 8000 {
		fmt.Fprintf(&headers, "%x:\r\n", i)
	}
	hold(2000, "GET / HTTP/1.1\r\n"+headers.String())
	s.want("admin", "POST", s.api+"/topics", `{"name":"new"}`, http.StatusCreated, "")
	s.release()
}

func (s *site) sendLargeBodies() {
	s.flood(40, "POST", s.api+"/topics/own/records", `{"value":"`+strings.Repeat("x", 15<<20)+`"}`)
	s.flood(40, "POST", s.api+"/topics/own/records", `{"value":"`+strings.Repeat("x", 4<<20)+`"}`)
	s.flood(40, "POST", s.api+"/topics", `{"name":"n","configs":[`+strings.Repeat("{},", 200_000)+`{}]}`)
}

func (s *site) parseLargeSchemas() {
	for _, messages := range []int{15_000, 100_000} {
		var text strings.Builder
		for i := range messages {
			fmt.Fprintf(&text, "message M%x{}", i)
		}
		schema := `{"schemaType":"PROTOBUF","schema":"syntax=\"proto3\";` + text.String() + `"}`
		s.flood(16, "POST", s.schemas+"/subjects/own-value", schema)
	}
}

// fillFetchSessions names topics that cannot exist, 2 MiB of names for each session.
func (s *site) fillFetchSessions() {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	client := s.kafka("nobody", kgo.MaxVersions(versions))
	defer client.Close()
	req := kmsg.NewPtrFetchRequest()
	req.SessionEpoch = 0
	for i := range 64 {
		name := fmt.Sprint(i, strings.Repeat("x", 32_000))
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{kmsg.NewFetchRequestTopicPartition()}})
	}
	for range 400 {
		_, err := req.RequestWith(s.Context(), client.SeedBrokers()[0])
		s.check(err)
	}
}

// sendFromMany sends a request on n connections of a user at once.
func (s *site) sendFromMany(n int, user string, req kmsg.Request, opts ...kgo.Opt) {
	together(n, func() {
		client := s.kafka(user, opts...)
		defer client.Close()
		ctx, cancel := context.WithTimeout(s.Context(), time.Minute)
		defer cancel()
		_, _ = client.SeedBrokers()[0].Request(ctx, req) // it may be refused
	})
}

func (s *site) sendLargeKafkaRequests() {
	var metadata kmsg.MetadataRequest
	var join kmsg.JoinGroupRequest
	var deletion kmsg.DeleteRecordsRequest
	for i := range 350_000 {
		metadata.Topics = append(metadata.Topics, kmsg.MetadataRequestTopic{Topic: new(fmt.Sprint(i))})
		join.Protocols = append(join.Protocols, kmsg.JoinGroupRequestProtocol{Name: "p"})
		deletion.Topics = append(deletion.Topics, kmsg.DeleteRecordsRequestTopic{Topic: "t"})
	}
	for _, req := range []kmsg.Request{&metadata, &join, &deletion} {
		s.sendFromMany(24, "nobody", req)
	}
}

// holdWideFetches waits, without a session, for one partition that can be read and many that do not exist.
func (s *site) holdWideFetches() {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)
	topic := kmsg.FetchRequestTopic{Topic: "other"}
	for i := range int32(50_000) {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.PartitionMaxBytes = i, 1<<20
		topic.Partitions = append(topic.Partitions, partition)
	}
	req := kmsg.NewPtrFetchRequest()
	req.SessionEpoch, req.MinBytes, req.MaxBytes, req.MaxWaitMillis = -1, 1<<20, 1<<20, 8000
	req.Topics = []kmsg.FetchRequestTopic{topic}
	s.sendFromMany(48, "admin", req, kgo.MaxVersions(versions))
}
