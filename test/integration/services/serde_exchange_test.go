package services

import (
	"context"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/serde"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/schemas/shoppb"
)

// clientsDir has the programs of other clients, and the schemas that all clients use.
const clientsDir = "../../schemas/clients/"

type shopCustomer struct {
	Name string `avro:"name" json:"name"`
}

type shopOrder struct {
	ID       int64             `avro:"id" json:"id"`
	Customer shopCustomer      `avro:"customer" json:"customer"`
	Labels   map[string]string `avro:"labels" json:"labels"`
}

func (o shopOrder) message() *shoppb.Order {
	return &shoppb.Order{Id: o.ID, Customer: &shoppb.Customer{Name: o.Customer.Name}, Labels: o.Labels}
}

func orderOf(m *shoppb.Order) shopOrder {
	return shopOrder{m.GetId(), shopCustomer{m.GetCustomer().GetName()}, m.GetLabels()}
}

var (
	theirs       = shopOrder{1 << 40, shopCustomer{"Žofie"}, map[string]string{"from": "them"}}
	ours         = shopOrder{-2, shopCustomer{"Antonín"}, map[string]string{"from": "us"}}
	formatTopics = []string{"avro", "protobuf", "json"}
)

// An exchange is a cluster with a registry, and a topic for each format.
type exchange struct {
	t       *testing.T
	ctx     context.Context
	cluster *testcluster.Cluster
	kafka   *kgo.Client
}

func newExchange(t *testing.T) *exchange {
	opts := []embedded.Option{embedded.SchemaRegistry()}
	for _, topic := range formatTopics {
		opts = append(opts, embedded.Topic(topic, 1))
	}
	cluster := testcluster.Start(t, opts...)
	kafka := cluster.NewClient(kgo.ConsumeTopics(formatTopics...))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	return &exchange{t, ctx, cluster, kafka}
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
	e.cluster.Produce(&kgo.Record{Topic: topic, Value: value})
}

func readText(name string) string { return string(must(os.ReadFile(name))) }

var (
	avroReference = sr.SchemaReference{Name: "shop.Customer", Subject: "customer.avsc", Version: 1}
	jsonReference = sr.SchemaReference{Name: "customer.json", Subject: "customer.json", Version: 1}
)

// answer reads the n records of a client with our serdes, and then writes one to each topic. The serdes
// register nothing, so they must find their schemas as the client has registered them.
func (e *exchange) answer(n int) (withHeader int) {
	r, lookup := serde.NewRegistry(schemaClient(e.cluster.SchemaRegistryURL())), serde.NoAutoRegister()
	avro := serde.Avro[shopOrder](r, "avro-value", lookup, serde.WithSchema(readText(clientsDir+"testdata/order.avsc"), avroReference))
	protobuf := serde.Protobuf[*shoppb.Order](r, "protobuf-value", lookup)
	json := serde.JSON[shopOrder](r, "json-value", lookup, serde.WithSchema(readText(clientsDir+"testdata/order.json"), jsonReference))
	decode := map[string]func(*kgo.Record) (shopOrder, error){"avro": avro.DecodeValue, "json": json.DecodeValue}
	decode["protobuf"] = func(r *kgo.Record) (shopOrder, error) {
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
func (e *exchange) check(got map[string][]shopOrder, want ...shopOrder) {
	for _, topic := range formatTopics {
		if !reflect.DeepEqual(got[topic], want) {
			e.t.Errorf("%s: the client read %v, want %v", topic, got[topic], want)
		}
	}
}
