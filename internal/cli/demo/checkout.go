package demo

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/serde"
)

type order struct {
	ID       int64   `avro:"id"`
	Product  string  `avro:"product"`
	Quantity int32   `avro:"quantity"`
	Amount   float64 `avro:"amount"`
	Customer string  `avro:"customer"`
	Coupon   *string `avro:"coupon"`
}

var products = []struct {
	name  string
	cents int32
}{
	{"green tea", 690}, {"espresso beans", 1450}, {"teapot", 3900}, {"grinder", 12900}, {"filter papers", 350}, {"mug", 1200}, {"kettle", 6400},
}

const (
	customerCount = 400
	// A new shop starts with a few orders from this long ago, so that its slow group is behind at once.
	pastOrders = 10 * time.Minute
	pastGap    = 5 * time.Second
)

func (s *shop) orderSerde() *serde.Serde[order] {
	return serde.Avro[order](s.registry, orders+"-value", serde.WithSchema(schemaText("order-2.avsc")))
}

// orderGap is the time between orders: about ten a second, in waves, and far fewer in the past.
func orderGap(at time.Time) time.Duration {
	if time.Since(at) > pastGap {
		return pastGap
	}
	seconds := float64(at.Unix())
	perSecond := 10 + 4*math.Sin(seconds/47) + 2*math.Sin(seconds/13)
	return time.Duration(rand.ExpFloat64() / perSecond * float64(time.Second))
}

// A checkout turns made-up orders into records.
type checkout struct {
	orders            *serde.Serde[order]
	payment, customer *serde.Schema
	nextID            int64
}

// sell writes orders, and what follows from them, until it fails.
func (s *shop) sell(ctx context.Context) error {
	client, err := s.client("checkout")
	if err != nil {
		return err
	}
	// Only closing the client ends the wait for a batch that a dead broker may have written.
	closeClient := sync.OnceFunc(client.Close)
	defer closeClient()
	defer context.AfterFunc(ctx, closeClient)()
	c, err := s.openCheckout(ctx, client)
	if err != nil {
		return err
	}
	next := time.Now()
	if c.nextID == 0 {
		next = next.Add(-pastOrders)
	}
	for ctx.Err() == nil {
		var batch []*kgo.Record
		for ; next.Before(time.Now()); next = next.Add(orderGap(next)) {
			if batch, err = c.appendOrder(batch, next); err != nil {
				return err
			}
		}
		if err := client.ProduceSync(ctx, batch...).FirstErr(); err != nil {
			return err
		}
		kclient.Sleep(ctx, time.Until(next))
		if time.Since(next) > pastOrders { // as after the machine has slept
			next = time.Now()
		}
	}
	return nil
}

func (s *shop) openCheckout(ctx context.Context, client *kgo.Client) (c *checkout, err error) {
	c = &checkout{orders: s.orderSerde()}
	if c.payment, err = s.registry.Version(ctx, payments+"-value", 1); err != nil {
		return nil, err
	}
	if c.customer, err = s.registry.Version(ctx, customers+"-value", 1); err != nil {
		return nil, err
	}
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, orders)
	ends.Each(func(end kadm.ListedOffset) { c.nextID += end.Offset })
	return c, errors.Join(err, ends.Error())
}

func pick[T any](choices ...T) T { return choices[rand.IntN(len(choices))] }

// appendOrder appends an order and its payment, and sometimes a mail and a change of the customer.
func (c *checkout) appendOrder(batch []*kgo.Record, at time.Time) ([]*kgo.Record, error) {
	var errs []error
	add := func(topic, key string, value []byte, err error, headers ...kgo.RecordHeader) {
		batch, errs = append(batch, &kgo.Record{Topic: topic, Key: []byte(key), Value: value, Timestamp: at, Headers: headers}), append(errs, err)
	}
	c.nextID++
	product, quantity := pick(products...), pick[int32](1, 1, 1, 2, 2, 3)
	o := order{ID: c.nextID, Product: product.name, Quantity: quantity, Amount: float64(product.cents*quantity) / 100, Customer: fmt.Sprint("c-", 1000+rand.IntN(customerCount))}
	if rand.IntN(6) == 0 {
		o.Coupon, o.Amount = new("TEN-OFF"), math.Round(o.Amount*90)/100
	}
	value, err := c.orders.Encode(nil, o)
	add(orders, o.Customer, value, err, kgo.RecordHeader{Key: "channel", Value: []byte(pick("web", "web", "app"))})

	value, err = c.payment.FromJSON(nil, fmt.Appendf(nil, `{"order_id":%d,"amount":%v,"method":%q}`, o.ID, o.Amount, pick("CARD", "CARD", "WALLET", "TRANSFER")), "")
	add(payments, strconv.FormatInt(o.ID, 10), value, err)

	address := o.Customer + "@shop.example"
	if rand.IntN(10) == 0 {
		value, err = c.customer.FromJSON(nil, fmt.Appendf(nil, `{"email":%q,"country":%q,"newsletter":%t}`, address, pick("CZ", "DE", "AT", "PL"), pick(true, false)), "")
		add(customers, o.Customer, value, err)
	}
	if o.ID%4 == 0 {
		if o.ID%100 == 12 { // it will be a dead letter
			address = o.Customer + pick("", "@"+deadDomain)
		}
		add(emails, o.Customer, fmt.Appendf(nil, "To %s: thank you for order %d", address, o.ID), nil)
	}
	return batch, errors.Join(errs...)
}
