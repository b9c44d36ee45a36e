package task

import (
	"sync/atomic"
	"time"
)

const (
	// flightsMax bounds the batches that wait for the brokers.
	flightsMax = 1024
	// unsettledMax bounds the acknowledged batches that wait for their offsets to be stored.
	unsettledMax = 10_000
)

// atLeastOnce stores offsets after the brokers have acknowledged their batch and all before it.
// Polling goes on meanwhile.
type atLeastOnce struct {
	ledger // belongs to run
	sent   chan *flight
	// unacknowledged counts the flights that run has not seen acknowledged.
	unacknowledged atomic.Int64
	finished       chan struct{}
}

func startAtLeastOnce(s *source) *atLeastOnce {
	c := &atLeastOnce{ledger: ledger{s: s}, sent: make(chan *flight, flightsMax), finished: make(chan struct{})}
	go func() {
		defer close(c.finished)
		err := c.run()
		if err != nil {
			s.stop(err)
		}
		for f := range c.sent {
			c.append(f)
		}
		c.settle(err)
	}()
	return c
}

func (c *atLeastOnce) add(f *flight) error {
	c.unacknowledged.Add(1)
	select {
	case c.sent <- f:
	default:
		c.s.Monitor.wait("the brokers have not acknowledged earlier records")
		c.sent <- f
	}
	return nil
}

func (c *atLeastOnce) idle() error {
	if c.unacknowledged.Load() == 0 {
		c.s.Monitor.healthy(0)
	}
	return nil
}

func (c *atLeastOnce) interrupted() error { return nil }

func (c *atLeastOnce) finish() {
	close(c.sent)
	<-c.finished
}

// run returns at the first batch that fails, after it has stored the offsets of those before.
func (c *atLeastOnce) run() error {
	tick := time.NewTicker(c.s.flushInterval())
	defer tick.Stop()
	first := true
	for {
		select {
		case <-tick.C:
		case f, open := <-c.sent:
			if !open {
				return c.store()
			}
			if err := c.s.await(f); err != nil {
				_ = c.store() // its failure would have the same cause
				c.append(f)
				return err
			}
			c.unacknowledged.Add(-1)
			c.s.Monitor.healthy(f.written)
			// A source may start with only its position, and wait until that is stored.
			awaited := first && f.done != nil && len(f.receipts) == 0
			first = false
			if c.append(f); !awaited && len(c.offsets) > 0 && len(c.flights) < unsettledMax {
				continue
			}
		}
		if err := c.store(); err != nil {
			return err
		}
	}
}

func (c *atLeastOnce) store() (err error) {
	if len(c.offsets) > 0 {
		err = c.s.await(c.sendOffsets())
	}
	c.settle(err)
	return err
}
