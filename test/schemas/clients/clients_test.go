package clients

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/test/schemas/shoppb"
)

var (
	python = flag.String("python", "", "a Python that has confluent-kafka")
	node   = flag.String("node", "", "a Node.js that finds Confluent's packages")
)

type customer struct {
	Name string `avro:"name" json:"name"`
}

type order struct {
	ID       int64             `avro:"id" json:"id"`
	Customer customer          `avro:"customer" json:"customer"`
	Labels   map[string]string `avro:"labels" json:"labels"`
}

func (o order) message() *shoppb.Order {
	return &shoppb.Order{Id: o.ID, Customer: &shoppb.Customer{Name: o.Customer.Name}, Labels: o.Labels}
}

func orderOf(m *shoppb.Order) order {
	return order{m.GetId(), customer{m.GetCustomer().GetName()}, m.GetLabels()}
}

var (
	theirs = order{1 << 40, customer{"Žofie"}, map[string]string{"from": "them"}}
	ours   = order{-2, customer{"Antonín"}, map[string]string{"from": "us"}}
	topics = []string{"avro", "protobuf", "json"}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// An exchange is a cluster with a registry, and a topic for each format.
type exchange struct {
	t       *testing.T
	ctx     context.Context
	cluster *embedded.Cluster
	kafka   *kgo.Client
}

func newExchange(t *testing.T) *exchange {
	opts := []embedded.Option{embedded.SchemaRegistry()}
	for _, topic := range topics {
		opts = append(opts, embedded.Topic(topic, 1))
	}
	cluster := embedded.Start(t, opts...)
	kafka := must(kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.ConsumeTopics(topics...)))
	t.Cleanup(kafka.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	return &exchange{t, ctx, cluster, kafka}
}

func (e *exchange) client() *sr.Client {
	return must(sr.NewClient(sr.URLs(e.cluster.SchemaRegistryURL()), sr.HTTPClient(&http.Client{Timeout: time.Minute})))
}

func (e *exchange) consume(n int) (records []*kgo.Record) {
	for len(records) < n {
		fetches := e.kafka.PollFetches(e.ctx)
		if e.ctx.Err() != nil {
			e.t.Fatalf("got %d of %d records", len(records), n)
		}
		records = append(records, fetches.Records()...)
	}
	return records
}

func (e *exchange) produce(topic string, value []byte) {
	must(e.kafka.ProduceSync(e.ctx, &kgo.Record{Topic: topic, Value: value}).First())
}

func text(name string) string { return string(must(os.ReadFile(name))) }

var (
	avroReference = sr.SchemaReference{Name: "shop.Customer", Subject: "customer.avsc", Version: 1}
	jsonReference = sr.SchemaReference{Name: "customer.json", Subject: "customer.json", Version: 1}
)

// answer reads the n records of a client with our serdes, and then writes one to each topic. The serdes
// register nothing, so they must find their schemas as the client has registered them.
func (e *exchange) answer(n int) (withHeader int) {
	r, lookup := serde.NewRegistry(e.client()), serde.NoAutoRegister()
	avro := serde.Avro[order](r, "avro-value", lookup, serde.WithSchema(text("testdata/order.avsc"), avroReference))
	protobuf := serde.Protobuf[*shoppb.Order](r, "protobuf-value", lookup)
	json := serde.JSON[order](r, "json-value", lookup, serde.WithSchema(text("testdata/order.json"), jsonReference))
	decode := map[string]func(*kgo.Record) (order, error){"avro": avro.DecodeValue, "json": json.DecodeValue}
	decode["protobuf"] = func(r *kgo.Record) (order, error) {
		m, err := protobuf.DecodeValue(r)
		return orderOf(m), err
	}
	for _, r := range e.consume(n) {
		if got, err := decode[r.Topic](r); err != nil || !reflect.DeepEqual(got, theirs) {
			e.t.Errorf("%s, offset %d: our serde read %v, %v", r.Topic, r.Offset, got, err)
		}
		if len(r.Headers) == 1 && r.Headers[0].Key == schema.ValueHeader && r.Headers[0].Value[0] == 1 {
			withHeader++
		}
	}
	e.produce("avro", must(avro.Encode(nil, ours)))
	e.produce("protobuf", must(protobuf.Encode(nil, ours.message())))
	e.produce("json", must(json.Encode(nil, ours)))
	return withHeader
}

// check compares what a client has read from each topic.
func (e *exchange) check(got map[string][]order, want ...order) {
	for _, topic := range topics {
		if !reflect.DeepEqual(got[topic], want) {
			e.t.Errorf("%s: the client read %v, want %v", topic, got[topic], want)
		}
	}
}

// TestConfluent runs a program with the arguments ACTION BROKERS REGISTRY DESCRIPTORS ARGUMENT.
// "write" writes the order in ARGUMENT to each topic twice: with an id in front, and with a GUID in a
// header. "read" prints that many records, each as {"topic": ..., "order": ...}.
func TestConfluent(t *testing.T) {
	if *python == "" || *node == "" {
		t.Skip("run by make schemas-clients")
	}
	for script, interpreter := range map[string]string{"client.py": *python, "client.js": *node} {
		t.Run(script, func(t *testing.T) {
			e := newExchange(t)
			e.run(interpreter, script, "write", string(must(json.Marshal(theirs))))
			if n := e.answer(2 * len(topics)); n != len(topics) {
				t.Errorf("%d records have a GUID in a header, want %d", n, len(topics))
			}
			got := map[string][]order{}
			for line := range bytes.Lines(e.run(interpreter, script, "read", strconv.Itoa(3*len(topics)))) {
				var record struct {
					Topic string
					Order order
				}
				if err := json.Unmarshal(line, &record); err != nil {
					t.Fatalf("%v in %s", err, line)
				}
				got[record.Topic] = append(got[record.Topic], record.Order)
			}
			e.check(got, theirs, theirs, ours)
		})
	}
}

func (e *exchange) run(interpreter, script, action, argument string) []byte {
	files := &descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{
		protodesc.ToFileDescriptorProto(timestamppb.File_google_protobuf_timestamp_proto),
		protodesc.ToFileDescriptorProto(shoppb.File_customer_proto),
		protodesc.ToFileDescriptorProto(shoppb.File_order_proto),
	}}
	descriptors := filepath.Join(e.t.TempDir(), "shop.binpb")
	if err := os.WriteFile(descriptors, must(proto.Marshal(files)), 0o600); err != nil {
		e.t.Fatal(err)
	}
	var stderr bytes.Buffer
	cmd := exec.CommandContext(e.ctx, interpreter, script, action, strings.Join(e.cluster.Addrs(), ","), e.cluster.SchemaRegistryURL(), descriptors, argument)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		e.t.Fatalf("%s %s: %v\n%s", script, action, err, &stderr)
	}
	return out
}
