package serde_test

import (
	"fmt"
	"log"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/serde"
)

// A consumer that knows only some columns reads the records of a producer that has more.
func ExampleAvro() {
	client, err := sr.NewClient(sr.URLs("http://localhost:8081"))
	if err != nil {
		log.Fatal(err)
	}
	registry := serde.NewRegistry(client)

	type Order struct {
		ID    int64  `avro:"id"`
		Item  string `avro:"item"`
		Cents int64  `avro:"cents"`
	}
	value, err := serde.Avro[Order](registry, "orders-value").Encode(nil, Order{7, "tea", 450})
	if err != nil {
		log.Fatal(err)
	}

	type Price struct {
		Cents    int64  `avro:"cents"`
		Currency string `avro:"currency,default=EUR"`
	}
	fmt.Println(serde.Avro[Price](registry, "orders-value").Decode(value))          // {450 EUR} <nil>
	fmt.Println(serde.Avro[map[string]any](registry, "orders-value").Decode(value)) // map[cents:450 id:7 item:tea] <nil>
}
