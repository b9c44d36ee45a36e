package services

import (
	"encoding/json"
	"testing"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"

	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/schemas/shoppb"
)

func TestFranzGoExchangesRecordsWithSerde(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newExchange(t)
		serdes := map[string]*sr.Serde{"avro": new(sr.Serde), "protobuf": new(sr.Serde), "json": new(sr.Serde)}

		id, texts := e.register("avro", sr.TypeAvro, clientsDir+"testdata/", "order.avsc", avroReference)
		var named avro.SchemaCache
		must(named.Parse(texts[0]))
		parsed := must(named.Parse(texts[1]))
		serdes["avro"].Register(id, shopOrder{},
			sr.EncodeFn(func(v any) ([]byte, error) { return parsed.Encode(v) }),
			sr.DecodeFn(func(data []byte, v any) error {
				_, err := parsed.Decode(data, v)
				return err
			}))

		id, _ = e.register("protobuf", sr.TypeProtobuf, "../../schemas/shoppb/", "order.proto", sr.SchemaReference{Name: "customer.proto", Subject: "customer.proto", Version: 1})
		serdes["protobuf"].Register(id, shopOrder{}, sr.Index(1),
			sr.EncodeFn(func(v any) ([]byte, error) { return proto.Marshal(v.(shopOrder).message()) }),
			sr.DecodeFn(func(data []byte, v any) error {
				var m shoppb.Order
				err := proto.Unmarshal(data, &m)
				*v.(*shopOrder) = orderOf(&m)
				return err
			}))

		id, _ = e.register("json", sr.TypeJSON, clientsDir+"testdata/", "order.json", jsonReference)
		serdes["json"].Register(id, shopOrder{}, sr.EncodeFn(json.Marshal), sr.DecodeFn(json.Unmarshal))

		got := map[string][]shopOrder{}
		read := func(topic string, data []byte) {
			var o shopOrder
			if err := serdes[topic].Decode(data, &o); err != nil {
				t.Errorf("%s: %v", topic, err)
			}
			got[topic] = append(got[topic], o)
		}
		for topic, s := range serdes {
			data := s.MustEncode(theirs)
			e.produce(topic, data)
			read(topic, data)
		}
		e.answer(len(formatTopics))
		for _, r := range e.consume(len(formatTopics)) {
			read(r.Topic, r.Value)
		}
		e.check(got, theirs, ours)
	})
}

// register registers a file and the one that it refers to. It returns the id of the first, and both
// as the registry returns them, the referenced one first.
func (e *exchange) register(topic string, format sr.SchemaType, dir, file string, ref sr.SchemaReference) (id int, texts [2]string) {
	client := schemaClient(e.cluster.SchemaRegistryURL())
	must(client.CreateSchema(e.ctx, ref.Subject, sr.Schema{Type: format, Schema: readText(dir + ref.Subject)}))
	id = must(client.CreateSchema(e.ctx, topic+"-value", sr.Schema{Type: format, Schema: readText(dir + file), References: []sr.SchemaReference{ref}})).ID
	fetched := must(client.SchemaByID(e.ctx, id))
	if fetched.Type != format || len(fetched.References) != 1 || fetched.References[0] != ref {
		e.t.Fatalf("%s: fetched %+v", topic, fetched)
	}
	if found := must(client.LookupSchema(e.ctx, topic+"-value", fetched)); found.ID != id {
		e.t.Errorf("%s: the fetched schema has id %d, want %d", topic, found.ID, id)
	}
	return id, [2]string{must(client.SchemaByVersion(e.ctx, ref.Subject, ref.Version)).Schema.Schema, fetched.Schema}
}
