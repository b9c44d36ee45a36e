package streams_test

import (
	"fmt"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

// Each order is joined with its payment, or reported when none has come within an hour.
func ExampleLeftJoin() {
	orders := streams.NewTopic("orders", streams.String, streams.String)
	payments := streams.NewTopic("payments", streams.String, streams.Int64)
	statuses := streams.NewTopic("statuses", streams.String, streams.String)

	d := streamstest.New(exampleT{}, func(b *streams.Builder) {
		window := streams.Within(time.Hour).Before(0).CloseWhenIdle(time.Minute)
		streams.LeftJoin(streams.From(b, orders), streams.From(b, payments), "paid", window,
			func(id, item string, cents *int64) string {
				if cents == nil {
					return fmt.Sprintf("%s: %s, not paid", id, item)
				}
				return fmt.Sprintf("%s: %s, paid %d", id, item, *cents)
			}).To(statuses)
	})
	streamstest.Input(d, orders).Send("order-1", "tea")
	streamstest.Input(d, orders).Send("order-2", "coffee")
	streamstest.Input(d, payments).Send("order-2", 350)
	d.Advance(2 * time.Hour)
	for _, status := range streamstest.Output(d, statuses).Values() {
		fmt.Println(status)
	}
	// Output:
	// order-2: coffee, paid 350
	// order-1: tea, not paid
}

// Each sale gets the price that its item has at that time.
func ExampleJoinTable() {
	sales := streams.NewTopic("sales", streams.String, streams.Int64)
	prices := streams.NewTopic("prices", streams.String, streams.Int64)
	revenue := streams.NewTopic("revenue", streams.String, streams.Int64)

	d := streamstest.New(exampleT{}, func(b *streams.Builder) {
		streams.JoinTable(streams.From(b, sales), streams.TableFrom(b, prices, "prices"), "priced",
			func(_ string, quantity, price int64) int64 { return quantity * price }).To(revenue)
	})
	streamstest.Input(d, prices).Send("tea", 200)
	streamstest.Input(d, sales).Send("tea", 3)
	streamstest.Input(d, prices).Send("tea", 250)
	streamstest.Input(d, sales).Send("tea", 3)
	fmt.Println(streamstest.Output(d, revenue).Values())
	// Output: [600 750]
}

// Visits keep their user as key, and look their country up by its code.
func ExampleJoinGlobal() {
	visits := streams.NewTopic("visits", streams.String, streams.String)
	countries := streams.NewTopic("countries", streams.String, streams.String)
	located := streams.NewTopic("located", streams.String, streams.String)

	d := streamstest.New(exampleT{}, func(b *streams.Builder) {
		streams.JoinGlobal(streams.From(b, visits), streams.GlobalTableFrom(b, countries, "countries"),
			func(_, code string) string { return code },
			func(user, _, country string) string { return user + " from " + country }).To(located)
	})
	streamstest.Input(d, countries).Send("cz", "Czechia")
	streamstest.Input(d, visits).Send("user-1", "cz")
	fmt.Println(streamstest.Output(d, located).Values())
	// Output: [user-1 from Czechia]
}

// What is available of an item follows both its stock and its reservations.
func ExampleLeftJoinTables() {
	stock := streams.NewTopic("stock", streams.String, streams.Int64)
	reserved := streams.NewTopic("reserved", streams.String, streams.Int64)
	available := streams.NewTopic("available", streams.String, streams.Int64)

	d := streamstest.New(exampleT{}, func(b *streams.Builder) {
		streams.LeftJoinTables(streams.TableFrom(b, stock, "stock"), streams.TableFrom(b, reserved, "reserved"), "available",
			func(_ string, stock int64, reserved *int64) int64 {
				if reserved == nil {
					return stock
				}
				return stock - *reserved
			}).Stream().To(available)
	})
	streamstest.Input(d, stock).Send("tea", 10)
	streamstest.Input(d, reserved).Send("tea", 4)
	streamstest.Input(d, reserved).Delete("tea")
	fmt.Println(streamstest.Output(d, available).Values())
	// Output: [10 6 10]
}

// When a brand is renamed, the labels of all of its products change.
func ExampleJoinForeignKey() {
	type product struct {
		Name  string
		Brand int64
	}
	products := streams.NewTopic("products", streams.String, streams.JSON[product]())
	brands := streams.NewTopic("brands", streams.Int64, streams.String)
	labels := streams.NewTopic("labels", streams.String, streams.String)

	d := streamstest.New(exampleT{}, func(b *streams.Builder) {
		streams.JoinForeignKey(streams.TableFrom(b, products, "products"), streams.TableFrom(b, brands, "brands"), "labels",
			func(_ string, p product) (int64, bool) { return p.Brand, p.Brand != 0 },
			func(_ string, p product, brand string) string { return brand + " " + p.Name }).Stream().To(labels)
	})
	streamstest.Input(d, brands).Send(7, "Morning")
	streamstest.Input(d, products).Send("p1", product{"tea", 7})
	streamstest.Input(d, products).Send("p2", product{"coffee", 7})
	streamstest.Input(d, brands).Send(7, "Sunrise")
	fmt.Println(streamstest.Latest(streamstest.Output(d, labels)))
	// Output: map[p1:Sunrise tea p2:Sunrise coffee]
}
