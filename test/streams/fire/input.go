//go:build linux

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxDisorder is how far a record's time can be behind that of its predecessors.
	maxDisorder = 2 * time.Second
	writeEvery  = 100 * time.Millisecond
)

// event is an order or a payment.
type event struct {
	account string
	id      int64
	time    int64 // in milliseconds
}

// writer writes orders and payments at a steady rate.
type writer struct {
	client *kgo.Client
	random *rand.Rand
	rate   int64 // records a second for each topic
	// next is the sequence number of the next order and the next payment.
	next atomic.Int64
	// orders and payments belong to run until it returns.
	orders, payments []event
}

// run writes until stop is closed. Each batch is acknowledged before the next is sent, so that a
// dead broker delays all partitions alike and makes no record late.
func (w *writer) run(ctx context.Context, stop <-chan struct{}) error {
	start := time.Now()
	for {
		select {
		case <-stop:
			return nil
		case <-time.After(writeEvery):
		}
		from := w.next.Load()
		to := min(time.Since(start).Milliseconds()*w.rate/1000, from+w.rate)
		w.next.Store(to)
		var batch []*kgo.Record
		for id := from; id < to; id++ {
			ms := start.UnixMilli() + id*1000/w.rate
			batch = append(batch, w.add(&w.orders, orders.Name(), id, ms), w.add(&w.payments, payments.Name(), id, ms))
		}
		if err := w.client.ProduceSync(ctx, batch...).FirstErr(); err != nil {
			return fmt.Errorf("write the input: %w", err)
		}
	}
}

func (w *writer) add(events *[]event, topic string, id, ms int64) *kgo.Record {
	e := event{fmt.Sprint("account-", w.random.IntN(accounts)), id, ms - w.random.Int64N(maxDisorder.Milliseconds())}
	*events = append(*events, e)
	return &kgo.Record{Topic: topic, Key: []byte(e.account), Value: strconv.AppendInt(nil, id, 10), Timestamp: time.UnixMilli(e.time)}
}
